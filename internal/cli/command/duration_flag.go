package command

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/foci-store/foci/internal/base/display"
)

// DurationVar is like [pflag.FlagSet.DurationVar], but the flag also accepts days, such as 30d.
func DurationVar(flags *pflag.FlagSet, p *time.Duration, name string, value time.Duration, help string) {
	*p = value
	f := flags.VarPF((*durationFlag)(p), name, "", help)
	if value == 0 {
		f.DefValue = "0" // pflag omits a default of "0" from the help text, but would show "0s".
	}
}

type durationFlag time.Duration

func (d *durationFlag) String() string { return time.Duration(*d).String() }
func (d *durationFlag) Type() string   { return "duration" }

func (d *durationFlag) Set(text string) error {
	v, err := display.ParseDuration(text)
	*d = durationFlag(v)
	return err
}
