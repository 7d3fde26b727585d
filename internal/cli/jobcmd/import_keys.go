package jobcmd

import (
	"strings"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/importer"
)

// maxKeyFile limits the file of --hidden-keys, in bytes.
const maxKeyFile = 256 << 20

// readHiddenKeys sets o.HiddenKeys from a file. An empty file says that the source hides no key.
func readHiddenKeys(a *command.App, path string, o *importer.Options) error {
	if o.Bucket == "" {
		return command.Usagef("--hidden-keys lists the keys of one bucket: name that bucket, as in foci import STORE/BUCKET")
	}
	text, err := a.ReadText(path, maxKeyFile)
	if err != nil {
		return command.Usage(err)
	}
	o.HiddenKeys = append([]string{}, importer.ParseKeys(text)...)
	for _, key := range o.HiddenKeys {
		if !strings.HasPrefix(key, o.Prefix) {
			return command.Usagef("--hidden-keys has the key %.80q, which lacks the prefix %.80q: remove the key, or import the whole bucket", key, o.Prefix)
		}
	}
	return nil
}
