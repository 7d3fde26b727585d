package backup

import (
	"fmt"

	"github.com/foci-store/foci/internal/backup/archive"
)

// omit notes that the backup lacks some data. The bucket argument names the affected file system, and is empty for
// other data. It returns the text of the omission. It must not be called concurrently.
func (c *cluster) omit(fileSystem, format string, args ...any) string {
	o := archive.Omission{FileSystem: fileSystem, Text: fmt.Sprintf(format, args...)}
	c.omissions = append(c.omissions, o)
	return o.Text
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
