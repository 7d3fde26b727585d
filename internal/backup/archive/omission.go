package archive

import (
	"strings"

	"github.com/foci-store/foci"
)

// Omission describes data of the cluster that a backup lacks.
type Omission struct {
	// FileSystem is the bucket of a file system that is missing or incomplete. It is empty for other data.
	FileSystem string `json:"file_system,omitempty"`
	// Bucket and Key name a lost object; read them with [Omission.Lost].
	Bucket string `json:"bucket,omitempty"`
	Key    string `json:"key,omitempty"`
	// Text says what is missing and why. It stays the same from backup to backup while the cause stays the same.
	Text string `json:"text"`
}

// Lost returns the name of the lost object. The name has no key if the omission counts a bucket's unlisted losses, and
// it is zero if the omission concerns other data.
func (o Omission) Lost() foci.Name {
	if o.Bucket != "" {
		return foci.Name{Bucket: o.Bucket, Key: o.Key}
	}
	// Releases before 0.10.0 stored the name only in the text.
	if rest, ok := strings.CutPrefix(o.Text, "object "); ok {
		name, _, _ := strings.CutLast(rest, " is not in the backup")
		bucket, key, _ := strings.Cut(name, "/")
		return foci.Name{Bucket: bucket, Key: key}
	}
	if rest, ok := strings.CutPrefix(o.Text, "bucket "); ok {
		if bucket, _, ok := strings.Cut(rest, " lacks "); ok {
			return foci.Name{Bucket: bucket}
		}
	}
	return foci.Name{}
}
