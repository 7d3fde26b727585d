package console

import (
	"embed"
	"io/fs"
	"net/http"
	"path"
	"strings"
)

//go:embed templates static
var assets embed.FS

// assetTypes lists the MIME types of the static files. The system's MIME table is not used, because it is wrong for
// JavaScript on some machines.
var assetTypes = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}

// IsAsset reports whether a request is for a static file.
func IsAsset(r *http.Request) bool {
	return IsSafe(r) && (strings.HasPrefix(r.URL.Path, "/static/") || r.URL.Path == "/favicon.ico")
}

// ServeAsset serves a static file. These files contain no data, so they need no session.
func ServeAsset(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, "/")
	if name == "favicon.ico" {
		name = "static/icon.svg"
	}
	content, err := assets.ReadFile(name)
	if err != nil || assetTypes[path.Ext(name)] == "" {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", assetTypes[path.Ext(name)])
	_, _ = w.Write(content) // A write fails only if the browser has disconnected.
}

func hasAsset(name string) bool {
	_, err := fs.Stat(assets, "static/"+name)
	return err == nil
}
