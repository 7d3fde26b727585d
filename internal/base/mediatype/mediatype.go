// Package mediatype chooses the content type of an uploaded file from its name. Unlike package mime,
// it reads no files or registry keys of the system, so a name has the same type on every machine.
package mediatype

import (
	"path"
	"strings"
)

// ForName returns the content type for a file name or key, or "" if the extension is unknown. Letter
// case does not matter. The type has no charset parameter, because a name does not reveal the encoding.
func ForName(name string) string { return byExtension[strings.ToLower(path.Ext(name))] }

var byExtension = map[string]string{
	// Text and web pages
	".atom":        "application/atom+xml",
	".css":         "text/css",
	".csv":         "text/csv",
	".htm":         "text/html",
	".html":        "text/html",
	".ics":         "text/calendar",
	".js":          "text/javascript",
	".json":        "application/json",
	".jsonld":      "application/ld+json",
	".log":         "text/plain",
	".map":         "application/json",
	".markdown":    "text/markdown",
	".md":          "text/markdown",
	".mjs":         "text/javascript",
	".ndjson":      "application/x-ndjson",
	".rss":         "application/rss+xml",
	".toml":        "application/toml",
	".tsv":         "text/tab-separated-values",
	".txt":         "text/plain",
	".vtt":         "text/vtt",
	".wasm":        "application/wasm",
	".webmanifest": "application/manifest+json",
	".xhtml":       "application/xhtml+xml",
	".xml":         "application/xml",
	".yaml":        "application/yaml",
	".yml":         "application/yaml",

	// Images
	".apng": "image/apng",
	".avif": "image/avif",
	".bmp":  "image/bmp",
	".gif":  "image/gif",
	".heic": "image/heic",
	".ico":  "image/vnd.microsoft.icon",
	".jpeg": "image/jpeg",
	".jpg":  "image/jpeg",
	".jxl":  "image/jxl",
	".png":  "image/png",
	".svg":  "image/svg+xml",
	".tif":  "image/tiff",
	".tiff": "image/tiff",
	".webp": "image/webp",

	// Audio and video
	".aac":  "audio/aac",
	".avi":  "video/x-msvideo",
	".flac": "audio/flac",
	".m3u8": "application/vnd.apple.mpegurl",
	".m4a":  "audio/mp4",
	".m4v":  "video/mp4",
	".mkv":  "video/x-matroska",
	".mov":  "video/quicktime",
	".mp3":  "audio/mpeg",
	".mp4":  "video/mp4",
	".mpd":  "application/dash+xml",
	".mpeg": "video/mpeg",
	".mpg":  "video/mpeg",
	".oga":  "audio/ogg",
	".ogg":  "audio/ogg",
	".ogv":  "video/ogg",
	".opus": "audio/ogg",
	".wav":  "audio/wav",
	".webm": "video/webm",

	// Fonts
	".otf":   "font/otf",
	".ttf":   "font/ttf",
	".woff":  "font/woff",
	".woff2": "font/woff2",

	// Documents
	".doc":  "application/msword",
	".docx": "application/vnd.openxmlformats-officedocument.wordprocessingml.document",
	".epub": "application/epub+zip",
	".odp":  "application/vnd.oasis.opendocument.presentation",
	".ods":  "application/vnd.oasis.opendocument.spreadsheet",
	".odt":  "application/vnd.oasis.opendocument.text",
	".pdf":  "application/pdf",
	".ppt":  "application/vnd.ms-powerpoint",
	".pptx": "application/vnd.openxmlformats-officedocument.presentationml.presentation",
	".rtf":  "application/rtf",
	".xls":  "application/vnd.ms-excel",
	".xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",

	// Archives and data
	".7z":      "application/x-7z-compressed",
	".bz2":     "application/x-bzip2",
	".gz":      "application/gzip",
	".jar":     "application/java-archive",
	".parquet": "application/vnd.apache.parquet",
	".tar":     "application/x-tar",
	".tgz":     "application/gzip",
	".xz":      "application/x-xz",
	".zip":     "application/zip",
	".zst":     "application/zstd",
}
