package cli

import (
	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
)

// conditionFlags are the flags that make a write conditional on the object's current state.
type conditionFlags struct {
	absent  bool
	version string
	fence   string
}

// add defines the flags on c. change is the verb for their help text, such as "remove". absent
// selects whether --if-absent is offered.
func (f *conditionFlags) add(c *cobra.Command, change string, absent bool) {
	if absent {
		c.Flags().BoolVar(&f.absent, "if-absent", false, change+" only if the object does not exist")
	}
	c.Flags().StringVar(&f.version, "if-version", "", change+" only if this is the object's current version")
	c.Flags().StringVar(&f.fence, "fence", "", change+" only if the object has not seen a newer token of this lock, given as LOCK:TOKEN")
}

func (f *conditionFlags) parse(c *cobra.Command) (when client.Condition, err error) {
	if c.Flags().Changed("fence") {
		if when.Fence, err = client.ParseFence(f.fence); err != nil {
			return when, usagef("--fence: %v", err)
		}
	}
	when.IfAbsent = f.absent
	if c.Flags().Changed("if-version") {
		if f.absent {
			return when, usagef("--if-absent and --if-version cannot be combined: an object that does not exist has no version")
		}
		when.IfVersion, err = parseVersion(f.version)
	}
	return when, err
}
