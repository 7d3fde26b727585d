package objectcmd

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
)

// conditionFlags are the flags that make a write conditional on the object's current state.
type conditionFlags struct {
	absent  bool
	version string
	fence   string
}

// add defines the flags on c. Their help texts start with the verb argument, such as "remove". The flag --if-absent is
// defined only if offerIfAbsent is set.
func (f *conditionFlags) add(c *cobra.Command, verb string, offerIfAbsent bool) {
	if offerIfAbsent {
		c.Flags().BoolVar(&f.absent, "if-absent", false, verb+" only if the object does not exist")
	}
	c.Flags().StringVar(&f.version, "if-version", "", verb+" only if this is the object's current version")
	c.Flags().StringVar(&f.fence, "fence", "", verb+" only if the object has not seen a newer token of this lock, given as LOCK:TOKEN")
}

func (f *conditionFlags) parse(c *cobra.Command) (when client.Condition, err error) {
	if c.Flags().Changed("fence") {
		if when.Fence, err = client.ParseFence(f.fence); err != nil {
			return when, command.Usagef("--fence: %v", err)
		}
	}
	when.IfAbsent = f.absent
	if c.Flags().Changed("if-version") {
		if f.absent {
			return when, command.Usagef("--if-absent and --if-version cannot be combined: an object that does not exist has no version")
		}
		when.IfVersion, err = parseVersion(f.version)
	}
	return when, err
}
