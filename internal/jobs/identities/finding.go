package identities

import (
	"fmt"
	"strings"
)

// Kind classifies a [Finding].
type Kind string

// The kinds of findings. All kinds except Access mean the same as in an import of objects.
const (
	Copied  Kind = "copied"  // An identity was created.
	Updated Kind = "updated" // An identity was changed to follow the source.
	Failed  Kind = "failed"  // A key is disabled because MinIO did not reveal its expiry.
	Omitted Kind = "omitted" // An identity or a part of it was not carried over.
	Kept    Kind = "kept"    // A change in Foci took precedence over the source.
	Extra   Kind = "extra"   // An identity stays although its original is gone.
	Access  Kind = "access"  // Foci decides some requests differently from MinIO.
	Note    Kind = "note"    // The administrator should check something.
)

// Finding is one thing that a run did, or could not do.
type Finding struct {
	Kind     Kind
	Identity string // Identity is a kind and a name at the source, such as "user ann".
	Message  string
	// AccessKeys lists the key pairs whose requests Foci may decide differently from MinIO. This concerns the requests
	// that need one of the Actions, or all requests if Actions is empty.
	AccessKeys, Actions []string
}

// nameSome lists the first names, and counts the others.
func nameSome(names []string) string {
	const most = 10
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

// Text returns the message of a finding with its actions and key pairs.
func (f *Finding) Text() string {
	text := f.Message
	if len(f.Actions) > 0 {
		text += " [" + nameSome(f.Actions) + "]"
	}
	if len(f.AccessKeys) > 0 {
		text += " (affects " + nameSome(f.AccessKeys) + ")"
	}
	return text
}
