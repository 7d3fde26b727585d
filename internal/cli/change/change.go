// Package change turns the flags of a command into a request of package declare, performs the request, and reports the
// outcome in the terms of the command line.
package change

import (
	"cmp"
	"context"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/declare"
)

// annotation is the key under which a flag names its setting.
const annotation = "setting"

// Bind makes flags of a command set settings. Each pair has the form FLAG=SETTING. A dot leads into a nested setting.
func Bind(c *cobra.Command, pairs ...string) {
	for _, pair := range pairs {
		flag, setting, _ := strings.Cut(pair, "=")
		if err := c.Flags().SetAnnotation(flag, annotation, []string{setting}); err != nil {
			panic(err) // The command lacks the flag.
		}
	}
}

// Request is the change that a command makes to one resource.
type Request struct {
	In           declare.Collection
	Action, Name string
	// Settings adds to the settings of the bound flags, and takes precedence over them.
	Settings declare.Settings
	// RiskFlag names the flag that accepts the request's risks. If it is empty, the command itself accepts them.
	RiskFlag string
	// Then runs after a successful change, unless it is nil.
	Then func(context.Context, *client.Client) error
}

// Run connects to the cluster and performs the request.
func (q Request) Run(c *cobra.Command, a *command.App, r *command.Remote) error {
	if _, err := q.build(c); err != nil { // Report a usage error without a connection.
		return err
	}
	return r.Session(c.Context(), a, func(s *client.Session) error {
		ctx, cancel := c.Context(), func() {}
		if r.TimeoutPerOperation {
			ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		}
		defer cancel()
		return q.Perform(ctx, c, a, s.Client())
	})
}

// Perform is like [Request.Run] for a command that has a connection.
func (q Request) Perform(ctx context.Context, c *cobra.Command, a *command.App, cl *client.Client) error {
	request, err := q.build(c)
	if err != nil {
		return err
	}
	call := declare.Call{Why: command.Invocation(), Direct: true, Notify: func(text string) { a.Message("%s", text) }}
	call.Confirm = func(e declare.Edit) error {
		if accepted, _ := c.Flags().GetBool(q.RiskFlag); accepted || q.RiskFlag == "" {
			return nil
		}
		return &foci.Error{
			Kind: foci.PreconditionFailed, Where: q.In.Noun + " " + q.Name, Msg: strings.Join(e.Risks, "; "),
			Fix: "choose another name, or accept that with --" + q.RiskFlag,
		}
	}
	edit, err := request.Perform(ctx, cl, call)
	if err != nil {
		return inTermsOfFlags(c, err)
	}
	for _, warning := range edit.Warnings {
		a.Message("%s %s: %s", q.In.Noun, q.Name, warning)
	}
	if q.Then == nil {
		return nil
	}
	return q.Then(ctx, cl)
}

// build collects the settings of the flags that were given.
func (q Request) build(c *cobra.Command) (*declare.Request, error) {
	settings := declare.Settings{}
	var bound []string
	var err error
	c.Flags().VisitAll(func(f *pflag.Flag) {
		setting := settingOf(f)
		if setting == "" {
			return
		}
		bound = append(bound, "--"+f.Name)
		if !f.Changed {
			return
		}
		v := valueOf(f)
		// An unset shell variable produces an empty flag, which could drop a Deny.
		if list, _ := v.([]string); len(list) == 0 && q.Action == declare.Create && (setting == "policies" || setting == "user_groups") {
			err = command.Usagef("--%s is empty: give it a value, or leave it out", f.Name)
		}
		if outer, inner, isNested := strings.Cut(setting, "."); isNested {
			nested, _ := settings[outer].(declare.Settings)
			if nested == nil {
				nested = declare.Settings{}
			}
			nested[inner] = v
			setting, v = outer, nested
		}
		settings[setting] = v
	})
	maps.Copy(settings, q.Settings)
	if err != nil {
		return nil, err
	}
	if len(settings) == 0 && q.Action == declare.Change {
		return nil, command.Usagef("nothing to change: give one of %s; see %s --help", strings.Join(bound, ", "), c.CommandPath())
	}
	request, err := q.In.NewRequest(q.Action, q.Name, settings)
	return request, inTermsOfFlags(c, err)
}

func settingOf(f *pflag.Flag) string { return strings.Join(f.Annotations[annotation], "") }

// valueOf returns a flag's value in a form that [declare.Settings] accepts.
func valueOf(f *pflag.Flag) any {
	switch v := f.Value.(type) {
	case encoding.TextMarshaler: // The method String of a size rounds.
		return v
	case pflag.SliceValue:
		if f.Value.Type() != "stringArray" {
			return v.GetSlice()
		}
		return slices.DeleteFunc(slices.Clone(v.GetSlice()), func(item string) bool { return item == "" }) // An empty value clears the list.
	}
	switch text := f.Value.String(); f.Value.Type() {
	case "bool":
		return text == "true"
	case "int64":
		return json.Number(text)
	default:
		return text
	}
}

// inTermsOfFlags names the flags of the setting at fault. It makes the refusal of a value a usage error.
func inTermsOfFlags(c *cobra.Command, err error) error {
	field := foci.FieldOf(err)
	refused, isRefused := errors.AsType[*declare.FieldError](err)
	if isRefused {
		field, err = cmp.Or(refused.Field, field), refused.Err
	}
	var flags []string
	c.Flags().Visit(func(f *pflag.Flag) {
		setting := settingOf(f)
		if outer, _, _ := strings.Cut(setting, "."); setting != "" && (setting == field || outer == field) {
			flags = append(flags, "--"+f.Name)
		}
	})
	if len(flags) > 0 {
		err = fmt.Errorf("%s: %w", strings.Join(flags, ", "), err)
	}
	if kind := foci.KindOf(err); isRefused && !errors.Is(err, declare.ErrState) && (kind == foci.Invalid || kind == foci.NotFound && len(flags) > 0) {
		return command.Usage(err)
	}
	return err
}
