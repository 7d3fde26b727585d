package command

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci/internal/cli/transfer"
)

// pathFlags are the flags whose value is the path of a file or directory.
var pathFlags = []string{
	"bearer-token", "ca", "ca-key", "cert", "cert-key", "client-secret", "config", "confirm", "credential", "cursor", "dir", "disk-cache", "file",
	"hidden-keys", "key", "log", "master-key-file", "metrics-token", "nodes", "old-key", "out", "recovery-key", "secret", "sse-c-key",
	"tls-cert", "tls-key",
}

// CheckPathFlags refuses a URL in a flag that takes a path. It runs before every command.
func CheckPathFlags(c *cobra.Command, _ []string) (err error) {
	c.Flags().Visit(func(f *pflag.Flag) {
		isObjectKey := (c.Name() == "route" || c.Name() == "restore") && f.Name == "key"
		isKeyFile := c.Name() == "create" && c.Parent().Name() == "recovery-key" && f.Name == "from"
		if !slices.Contains(pathFlags, f.Name) && !isKeyFile || isObjectKey {
			return
		}
		paths := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			paths = list.GetSlice()
		}
		for _, path := range paths {
			err = cmp.Or(err, CheckLocalPath("--"+f.Name, path))
		}
	})
	return err
}

// DirectoryArg accepts one argument, the path of a directory.
func DirectoryArg(c *cobra.Command, args []string) error {
	if err := UsageArgs(cobra.ExactArgs(1))(c, args); err != nil {
		return err
	}
	return CheckLocalPath("DIR", args[0])
}

// CheckLocalPath rejects a URL, which the operating system would treat as a relative path. The error uses the label
// argument to refer to the path.
func CheckLocalPath(label, path string) error {
	if scheme := transfer.SchemeOf(path); scheme != "" {
		return Usagef("%s must be a local path, but %.40s starts a URL; for a local folder with that name, start the path with ./", label, scheme)
	}
	return nil
}
