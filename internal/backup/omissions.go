package backup

import (
	"fmt"

	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// omit notes that the backup lacks data of a file system, or other data if the bucket is empty. It returns the text of the
// omission. It must not be called concurrently.
func (c *cluster) omit(fileSystem, format string, args ...any) string {
	o := archive.Omission{FileSystem: fileSystem, Text: fmt.Sprintf(format, args...)}
	c.omissions = append(c.omissions, o)
	return o.Text
}

// listOmissions adds the lost records to the omissions, and copies the omissions to m if the feature level allows that.
// Call it once, after all objects have been read.
func (c *cluster) listOmissions(m *archive.Description) {
	c.omitLosses()
	if c.peer.Layout().Allows(feature.Autonomy) {
		m.Omissions = c.omissions
	}
}

// omissionWarnings returns the warnings for a reader of an incomplete backup.
func omissionWarnings(r *Report) (warnings []string) {
	for _, text := range r.Omitted {
		warnings = append(warnings, "the backup is incomplete: "+text)
	}
	if r.Incomplete && len(warnings) == 0 {
		warnings = []string{"the backup is incomplete: it was created without some data, such as a file system or a lost object"}
	}
	return warnings
}
