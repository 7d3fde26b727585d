package bucketcmd

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
)

// compressFlag is the value of --compress.
type compressFlag client.Compression

func (f *compressFlag) String() string { return string(*f) }
func (f *compressFlag) Type() string   { return "string" }

func (f *compressFlag) Set(text string) error {
	setting, err := client.ParseCompression(text)
	*f = compressFlag(setting)
	return err
}

// AddCompressFlag defines --compress for a command whose argument is a bucket.
func AddCompressFlag(c *cobra.Command, setting *client.Compression) {
	c.Flags().Var((*compressFlag)(setting), "compress", "compress new data; write --compress=`SETTING` to choose on, off or all (all includes encrypted data)")
	c.Flags().Lookup("compress").NoOptDefVal = string(client.CompressionOn)
	checkArgs := command.ArgsOf(c)
	c.Args = func(c *cobra.Command, args []string) error {
		// With a space, --compress off would turn compression on, and take "off" as the name of the bucket.
		if i := slices.IndexFunc(args, isCompressionWord); i >= 0 && *setting == client.CompressionOn {
			return command.Usagef("--compress takes its value after an equals sign: write --compress=%s; if %[1]s is the bucket's name, write %[1]s/", args[i])
		}
		return checkArgs(c, args)
	}
}

func isCompressionWord(arg string) bool {
	_, err := client.ParseCompression(arg)
	return err == nil
}

// CompressionText formats a compression setting. An empty setting means off.
func CompressionText(c client.Compression) string { return string(cmp.Or(c, client.CompressionOff)) }

// CompressionSuffix returns the end of the line that reports a new bucket or file system.
func CompressionSuffix(b *client.Bucket) string {
	if b.Compression == "" {
		return ""
	}
	return ", compression " + string(b.Compression)
}

// ExplainCompression prints a note if a bucket's default encryption prevents all compression.
func ExplainCompression(a *command.App, b *client.Bucket) {
	if b.Compression == client.CompressionOn && !b.Encryption.IsZero() {
		a.Message("nothing in %s will be compressed, because it is encrypted and compressed lengths reveal something about the content; "+
			"to compress anyway, run foci bucket set %[1]s --compress=all", b.Name)
	}
}
