package bucketfs

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// A component is the part of a key that follows its directory's prefix, up to and including the next slash. The
// component of a directory therefore ends in a slash. A component that cannot be a file name is shown with a tag, which
// is a prefix that marks the name as escaped. A component that begins with a tag gets another tag, so two components
// never have the same name.
const (
	fileTag = "%file%" // fileTag precedes the component of an object.
	dirTag  = "%dir%"  // dirTag precedes the component of a directory, without its slash.
	longTag = "%long%" // longTag precedes the start of a long component, a percent sign and a hash of the component.

	longStart = 200 // longStart limits the bytes of a long component that its name shows.
	longHash  = 16  // longHash is the size of the hash in bytes. The hash is long enough that nobody can find a collision.

	// reservedName is a name in the top directory whose lookups go-fuse handles itself.
	reservedName = ".go-fuse-epoll-hack"
)

// nameOf returns the name of a component in the directory with the given prefix. The shadowed argument reports that the
// component is an object and that a directory has the same name.
func nameOf(prefix, component string, shadowed bool) string {
	name, isDir := strings.CutSuffix(component, "/")
	tag := fileTag
	if isDir {
		tag = dirTag
	}
	switch {
	case !shadowed && isPlain(prefix, name):
		return name
	case len(tag)+len(name) <= maxName:
		return tag + name
	}
	hash := sha256.Sum256([]byte(component))
	start := strings.ToValidUTF8(name[:longStart], "") // The cut may have split a character.
	return fmt.Sprintf("%s%s%%%x", longTag, start, hash[:longHash])
}

// isPlain reports whether a name needs no escaping in the directory with the given prefix.
func isPlain(prefix, name string) bool {
	switch {
	case name == "", name == ".", name == "..", len(name) > maxName:
		return false
	case prefix == "" && name == reservedName:
		return false
	}
	return !strings.HasPrefix(name, fileTag) && !strings.HasPrefix(name, dirTag) && !strings.HasPrefix(name, longTag)
}

// parseName returns the component that a name with a tag stands for. If the name has longTag, isLong is true, and the
// result is only the start of the component.
func parseName(name string) (component string, isLong, ok bool) {
	if rest, ok := strings.CutPrefix(name, fileTag); ok {
		return rest, false, true
	}
	if rest, ok := strings.CutPrefix(name, dirTag); ok {
		return rest + "/", false, true
	}
	rest, ok := strings.CutPrefix(name, longTag)
	end := len(rest) - len("%") - 2*longHash
	if !ok || end < longStart-3 { // A split character has at most three bytes.
		return "", false, false
	}
	return rest[:end], true, true
}
