package command

import (
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// WarnOfRepeatedFlags prints a warning for each flag of c that takes one value, but has different values in args. The last value
// applies. The warning omits the values, which could be secrets.
//
// A parsed flag keeps only its last value, so WarnOfRepeatedFlags parses args again without setting anything.
func (a *App) WarnOfRepeatedFlags(c *cobra.Command, args []string) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.AddFlagSet(c.Flags())
	values := map[string]string{}
	var repeated []string
	err := flags.ParseAll(args, func(f *pflag.Flag, value string) error {
		_, isList := f.Value.(pflag.SliceValue)
		earlier, isSet := values[f.Name]
		if isSet && earlier != value && !isList && !slices.Contains(repeated, f.Name) {
			repeated = append(repeated, f.Name)
		}
		values[f.Name] = value
		return nil
	})
	if err != nil { // Shell completion passes the flags of another command.
		return
	}
	for _, name := range repeated {
		a.Message("warning: --%s is repeated, and only its last value applies; give the flag once", name)
	}
}
