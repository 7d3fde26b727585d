package transfer

import (
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
)

// Scheme is the prefix that marks a source or target as being in Foci.
const Scheme = "foci://"

// Place is the source or target of a copy.
type Place struct {
	Remote bool
	Path   string // local path, as the user gave it
	Bucket string // set only for a remote place
	Key    string // key or prefix of a remote place; may be empty
}

// ParseSides parses a source and a target. At least one of them must be in Foci.
func ParseSides(src, dst string) (from, to Place, err error) {
	if from, err = ParsePlace(src); err == nil {
		to, err = ParsePlace(dst)
	}
	if err == nil && !from.Remote && !to.Remote {
		err = badArgument("SRC or DST must be %sbucket/prefix", Scheme)
	}
	return from, to, err
}

// ParsePlace parses foci://bucket/prefix or a local path. It rejects any other URL.
func ParsePlace(s string) (Place, error) {
	rest, ok := CutScheme(s)
	if !ok {
		if s == "" {
			return Place{}, badArgument("empty path: want foci://bucket/prefix or a local path")
		}
		if scheme := SchemeOf(s); scheme != "" {
			return Place{}, badArgument("%.40s is not a supported URL scheme: want foci://bucket/prefix or a local path; for a local folder with that name, start the path with ./", scheme)
		}
		return Place{Path: s}, nil
	}
	p := Place{Remote: true}
	p.Bucket, p.Key, _ = strings.Cut(rest, "/")
	if err := foci.ValidateBucket(p.Bucket); err != nil {
		return Place{}, &ArgumentError{err}
	}
	if len(p.Key) > foci.MaxKeyLen {
		return Place{}, badArgument("%.80s…: prefix is %d bytes long, want at most %d", s, len(p.Key), foci.MaxKeyLen)
	}
	return p, nil
}

// String formats the place for a message.
func (p Place) String() string {
	if p.Remote {
		return Scheme + quoted(p.Bucket+"/"+p.Key)
	}
	return p.Path
}

// join treats p as a folder and returns the place of name in it. A folder's name ends with a slash.
func (p Place) join(name string) Place {
	switch {
	case p.Remote:
		p.Key = p.Prefix() + name
	case p.endsWithSlash():
		p.Path += name
	default:
		p.Path += "/" + name
	}
	return p
}

// endsWithSlash reports whether a local path is written as a folder.
func (p Place) endsWithSlash() bool { return strings.HasSuffix(filepath.ToSlash(p.Path), "/") }

// Prefix returns the place as a key prefix, which is empty or ends with a slash.
func (p Place) Prefix() string {
	if p.Key == "" || strings.HasSuffix(p.Key, "/") {
		return p.Key
	}
	return p.Key + "/"
}

// keyFor returns the key that a local file gets when it is copied to p.
func (p Place) keyFor(localPath string) string {
	if p.Key == "" || strings.HasSuffix(p.Key, "/") {
		return p.Key + filepath.Base(localPath)
	}
	return p.Key
}

// fileFor returns the local path that an object gets when it is copied to p. The result is p itself
// or, if p is a folder, a file inside p.
func (p Place) fileFor(key string) (string, error) {
	info, err := os.Stat(p.Path)
	folder := p.endsWithSlash() || err == nil && info.IsDir()
	if !folder {
		return p.Path, nil
	}
	name := path.Base(key)
	if err := safeRelative(name); err != nil {
		return "", foci.Errorf(foci.Invalid, "%s: %w", quoted(key), err)
	}
	return filepath.Join(p.Path, name), nil
}

// safeRelative rejects a relative key that does not map to its own file inside a folder. Such a key
// would either escape the folder or share a file with another key, as "a//b" and "a/b" do.
func safeRelative(rel string) error {
	refuse := func(why string) error {
		return foci.Errorf(foci.Invalid, "the key %s; download the object with foci get KEY -o FILE", why)
	}
	if rel == "" || strings.HasSuffix(rel, "/") {
		return refuse("names a folder, but the object has content")
	}
	if strings.IndexByte(rel, 0) >= 0 {
		return refuse("contains a NUL byte")
	}
	for part := range strings.SplitSeq(rel, "/") {
		switch part {
		case "..", ".":
			return refuse("would leave the target folder, or name another file in it")
		case "":
			return refuse("has an empty folder name")
		}
		if runtime.GOOS == "windows" && strings.TrimRight(part, ". ") != part {
			return refuse("has a name that ends in a dot or a space, which Windows would drop")
		}
	}
	if !filepath.IsLocal(filepath.FromSlash(rel)) || filepath.Separator != '/' && strings.ContainsRune(rel, filepath.Separator) {
		return refuse("would leave the target folder")
	}
	return nil
}

// quoted formats a key for a message. It quotes the key only if the key contains characters that a
// terminal would interpret.
func quoted(key string) string {
	if q := strconv.Quote(key); q[1:len(q)-1] != key {
		return q
	}
	return key
}
