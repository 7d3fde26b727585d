package transfer

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/mediatype"
	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// A file's attributes are stored as user metadata, with the names and formats that rclone uses.
const (
	mtimeName = "mtime" // seconds since 1970 with up to nine decimals, such as 1700000000.25
	modeName  = "mode"  // the Unix file type and permission bits in octal, such as 100644
)

// folderModesName names the metadata that holds [folderModes].
const folderModesName = "folder-modes"

// sharedBits are the permissions of the group and of other users.
const sharedBits = 0o077

// The file type bits of a Unix mode, and their value for a regular file.
const (
	typeBits    = 0o170000
	regularType = 0o100000
)

// hasModes reports whether this system has Unix permission bits.
const hasModes = runtime.GOOS != "windows"

// attributes are the properties of a file that a copy preserves.
type attributes struct {
	mtime   time.Time   // mtime is zero if the modification time is unknown.
	mode    fs.FileMode // mode holds only permission bits.
	hasMode bool
	folders folderModes
}

func attributesOf(file fs.FileInfo, folders folderModes) attributes {
	a := attributes{mode: file.Mode().Perm(), hasMode: hasModes, folders: folders}
	if seconds := file.ModTime().Unix(); -maxSeconds <= seconds && seconds <= maxSeconds {
		a.mtime = file.ModTime()
	}
	return a
}

// addTo stores the attributes in the metadata of an object with the given size. The size lets a reader
// notice that a later append has made the modification time stale.
func (a attributes) addTo(meta *objmeta.Attributes, size int64) {
	if meta.Metadata == nil {
		meta.Metadata = map[string]string{}
	}
	if meta.Size != nil && *meta.Size != size {
		meta.Content = objmeta.Content{Upload: meta.Upload} // The checksums describe earlier content.
	}
	if meta.MD5 == nil && meta.Joined == "" {
		meta.Size = &size
	}
	if !a.mtime.IsZero() {
		meta.Metadata[mtimeName] = formatMtime(a.mtime)
	}
	if a.hasMode {
		meta.Metadata[modeName] = strconv.FormatUint(regularType|uint64(a.mode), 8)
		delete(meta.Metadata, folderModesName)
	}
	if len(a.folders) > 0 {
		meta.Metadata[folderModesName] = a.folders.String()
	}
}

// differsFrom reports whether any known attribute has a different value in file.
func (a attributes) differsFrom(file fs.FileInfo) bool {
	return !a.mtime.IsZero() && !sameTime(file.ModTime(), a.mtime) || a.hasMode && a.mode != file.Mode().Perm()
}

// sameTime reports whether a file's modification time equals the stored time. Windows keeps only
// multiples of 100 ns.
func sameTime(file, stored time.Time) bool {
	return file.Equal(stored) || file.Equal(stored.Truncate(100*time.Nanosecond))
}

// recorded returns the attributes in an object's metadata. The error describes invalid values, which
// count as unknown.
func (l *Listed) recorded() (a attributes, invalid error) {
	meta := objmeta.Decode(l.Meta)
	if text, ok := meta.Metadata[mtimeName]; ok && !l.appended(meta) {
		a.mtime, invalid = parseMtime(text)
	}
	if text, ok := meta.Metadata[modeName]; ok && hasModes {
		var err error
		a.mode, err = parseMode(text)
		a.hasMode, invalid = err == nil, errors.Join(invalid, err)
	}
	if text, ok := meta.Metadata[folderModesName]; ok {
		var err error
		a.folders, err = parseFolderModes(text)
		invalid = errors.Join(invalid, err)
	}
	return a, invalid
}

// appended reports whether the object's content has grown since its metadata was written.
func (l *Listed) appended(meta *objmeta.Attributes) bool {
	return l.Appends > 0 || meta.Size != nil && *meta.Size != l.Size
}

// restored returns the attributes that a download gives to the file. If the object has no recorded
// modification time, the file gets the time at which the content was written.
func (l *Listed) restored() (a attributes, invalid error) {
	if a, invalid = l.recorded(); !a.mtime.IsZero() {
		return a, invalid
	}
	a.mtime = l.Modified
	if meta := objmeta.Decode(l.Meta); meta.Written != 0 && !l.appended(meta) {
		a.mtime = time.Unix(0, meta.Written)
	}
	return a, invalid
}

// FileTime returns the modification time that a download gives to the object's file.
func (l *Listed) FileTime() time.Time {
	a, _ := l.restored() // An invalid time counts as unknown.
	return a.mtime
}

// maxSeconds is the largest offset from 1970, in seconds, that fits into 64 bits of nanoseconds.
const maxSeconds = math.MaxInt64/int64(time.Second) - 1

func formatMtime(t time.Time) string {
	ns, sign := t.UnixNano(), ""
	if ns < 0 {
		ns, sign = -ns, "-"
	}
	text := fmt.Sprintf("%s%d.%09d", sign, ns/1e9, ns%1e9)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

// parseMtime parses the result of formatMtime. It also accepts RFC 3339, the format in which rclone
// displays the value.
func parseMtime(text string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil && -maxSeconds <= t.Unix() && t.Unix() < maxSeconds {
		return t, nil
	}
	digits, negative := strings.CutPrefix(text, "-")
	whole, fraction, _ := strings.Cut(digits, ".")
	seconds, err := strconv.ParseUint(whole, 10, 63)
	if err != nil || int64(seconds) > maxSeconds || strings.Trim(fraction, "0123456789") != "" {
		return time.Time{}, fmt.Errorf("the metadata %s=%.40q is not a time in seconds since 1970", mtimeName, text)
	}
	ns, _ := strconv.ParseInt((fraction + "000000000")[:9], 10, 64) // The digits were checked above.
	if ns += int64(seconds) * 1e9; negative {
		ns = -ns
	}
	return time.Unix(0, ns), nil
}

// parseMode returns the permission bits of a mode, without the setuid, setgid and sticky bits. It rejects
// the mode of anything but a regular file. This also rejects the decimal modes that s3fs writes, which
// would yield wrong permissions if they were read as octal.
func parseMode(text string) (fs.FileMode, error) {
	mode, err := strconv.ParseUint(text, 8, 16)
	if kind := mode & typeBits; err != nil || kind != 0 && kind != regularType {
		return 0, fmt.Errorf("the metadata %s=%.40q is not the octal mode of a regular file", modeName, text)
	}
	return fs.FileMode(mode).Perm(), nil
}

// contentType returns the content type of an upload. It uses the key's extension if the file's extension
// is unknown.
func contentType(file, key string) string {
	return cmp.Or(mediatype.ForName(filepath.Base(file)), mediatype.ForName(key))
}

// errForeignMeta reports metadata that an application stored in its own format.
var errForeignMeta = errors.New("the object's metadata is not in the S3 format")

// editMeta returns changed metadata. It fails if a part of the old metadata would be lost.
func editMeta(old []byte, edit func(*objmeta.Attributes)) ([]byte, error) {
	var meta objmeta.Attributes
	if len(old) > 0 {
		d := json.NewDecoder(bytes.NewReader(old))
		d.DisallowUnknownFields()
		if d.Decode(&meta) != nil || !json.Valid(old) {
			return nil, errForeignMeta
		}
	}
	edit(&meta)
	return meta.EncodeChanged()
}
