package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// removeResult is the output of foci rm --json. Version is the version of the removal itself.
type removeResult struct {
	Key     string `json:"key"`
	Version string `json:"version"`
}

const rmHelp = `Remove each object KEY (bucket/key), and print the version of each removal. The content stays in the
object's history until its retention ends. Removing a missing object prints a warning but is not an
error. Patterns such as *.css are not expanded.

With --version, only that version of one object is removed. If it was the current version, the
previous content becomes current, or the object is removed if there is none. Removing a put also
removes the appends that build on it. Removing a version twice is not an error.

With --if-version, one object is removed only if it still has that version, which foci stat prints.
With --fence, it is removed only if it has not seen a newer token of that lock. See foci lock.

With -r, each KEY is a bucket or bucket/prefix. The command counts the objects below it, asks for
confirmation, and removes them all.

  # Remove two objects
  foci rm docs/hello.txt docs/old.txt
  # Remove everything below a prefix
  foci rm -r pictures/2026
  # Remove one version, as listed by foci history
  foci rm docs/hello.txt --version 01k9...`

func rmCommand(a *app) *cobra.Command {
	r := remoteFlags{timeoutPerOperation: true}
	var version string
	var when conditionFlags
	var recursive, yes bool
	c := &cobra.Command{
		Use:   "rm KEY…",
		Short: "Remove objects, or one version of an object",
		Long:  rmHelp,
		Args:  usageArgs(cobra.MinimumNArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			only, err := when.parse(c)
			switch {
			case err != nil:
				return err
			case only != client.Condition{} && (recursive || len(args) > 1 || version != ""):
				return usagef("--if-version and --fence apply to a single object: name one KEY, without -r and --version")
			}
			if recursive {
				return a.removeBelow(c.Context(), &r, args, yes)
			}
			names := make([]foci.Name, len(args))
			for i, arg := range args {
				var err error
				if names[i], err = parseName(arg); err != nil {
					return usagef("%w; use -r to remove all objects below a bucket or prefix", err) // All keys are validated before any is removed.
				}
			}
			if c.Flags().Changed("version") {
				return a.removeVersion(c.Context(), &r, names, version)
			}
			return a.remove(c.Context(), &r, names, only)
		},
	}
	r.add(a, c)
	r.addLevels(c, true)
	when.add(c, "remove", false)
	c.Flags().StringVar(&version, "version", "", "remove only this version of the object")
	c.Flags().BoolVarP(&recursive, "recursive", "r", false, "remove all objects below each KEY")
	c.Flags().BoolVar(&yes, "yes", false, "skip the confirmation prompt of -r")
	return c
}

// remove removes objects, one after the other.
func (a *app) remove(ctx context.Context, r *remoteFlags, names []foci.Name, when client.Condition) error {
	return r.session(ctx, a, func(s *client.Session) error {
		var probe existenceProbe
		for _, name := range names {
			if err := rejectFolder(ctx, s, name); err != nil {
				return err
			}
			missing := probe.missing(ctx, s, name)
			v, err := s.RemoveIf(ctx, name, when)
			if err != nil {
				return err
			}
			if missing {
				a.message("%s: no such object, so nothing was removed; foci rm -r removes the objects below a prefix%s", printable(name.String()), patternHint(name.Key))
			}
			err = a.print(removeResult{name.String(), v.String()}, func() error { return a.line("%v", v) })
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// probeTimeout bounds the lookup before a removal. The lookup only decides whether to print a
// warning.
const probeTimeout = 2 * time.Second

// existenceProbe checks whether an object exists before it is removed. The probe stops after its
// first failure, because a removal can succeed where reads cannot: with a write-only credential, or
// with --ack one.
type existenceProbe struct{ failed bool }

// missing reports whether the object is known not to exist.
func (p *existenceProbe) missing(ctx context.Context, s *client.Session, n foci.Name) bool {
	if p.failed {
		return false
	}
	ctx, cancel := context.WithTimeout(client.WithTrace(ctx, 0), probeTimeout) // --trace shows only the removal
	defer cancel()
	_, err := s.Stat(ctx, n)
	missing := foci.KindOf(err) == foci.NotFound
	p.failed = err != nil && !missing
	return missing
}

// patternHint returns a hint to append to an error message if key looks like a shell pattern.
func patternHint(key string) string {
	if !strings.ContainsAny(key, "*?[") {
		return ""
	}
	return "; foci does not expand patterns such as *"
}

// rejectFolder rejects a key that ends with a slash and is not an object. The user probably meant the
// objects below that prefix.
func rejectFolder(ctx context.Context, s *client.Session, n foci.Name) error {
	if !strings.HasSuffix(n.Key, "/") {
		return nil
	}
	_, err := s.Stat(ctx, n)
	if foci.KindOf(err) == foci.NotFound {
		return foci.Errorf(foci.NotFound, "%s is not an object: use foci rm -r to remove the objects below this prefix", printable(n.String()))
	}
	return err
}

// removeVersion removes one version of an object.
func (a *app) removeVersion(ctx context.Context, r *remoteFlags, names []foci.Name, version string) error {
	if len(names) != 1 {
		return usagef("--version applies to a single object: name one KEY")
	}
	of, err := parseVersion(version)
	if err != nil {
		return err
	}
	name := names[0]
	return r.session(ctx, a, func(s *client.Session) error {
		v, err := s.Void(ctx, name, of)
		if err != nil {
			return err
		}
		return a.print(removeResult{name.String(), v.String()}, func() error { return a.line("%v", v) })
	})
}

// maxRemovals is how many objects rm -r removes at a time.
const maxRemovals = 64

// removePrefixResult is the output of foci rm -r --json for one prefix.
type removePrefixResult struct {
	Prefix  string `json:"prefix"`
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
}

// removeBelow removes all objects below prefixes.
func (a *app) removeBelow(ctx context.Context, r *remoteFlags, args []string, yes bool) error {
	var all []transfer.Place
	for _, arg := range args {
		p, err := transfer.ParsePlace(remotePlace(arg))
		if err != nil {
			return err
		}
		all = append(all, p)
	}
	if !yes && !a.interactive() {
		return usagef("rm -r needs confirmation: pass --yes when not running in a terminal")
	}
	return r.session(ctx, a, func(s *client.Session) error {
		for _, p := range all {
			if err := a.removeAll(ctx, s, p, yes); err != nil {
				return err
			}
		}
		return nil
	})
}

func (a *app) removeAll(ctx context.Context, s *client.Session, p transfer.Place, yes bool) error {
	below := removePrefixResult{Prefix: p.Bucket + "/" + p.Prefix()}
	o := client.ListOptions{Prefix: p.Prefix()}
	for item, err := range s.List(ctx, p.Bucket, o) {
		if err != nil {
			return err
		}
		below.Objects, below.Bytes = below.Objects+1, below.Bytes+item.Size
	}
	if below.Objects == 0 {
		return noneBelow(below.Prefix)
	}
	if !yes {
		if err := a.confirm(ctx, "This removes "+formatObjectTotals(below.Objects, below.Bytes)+" below "+printable(below.Prefix)); err != nil {
			return err
		}
	}
	below.Objects, below.Bytes = 0, 0
	g, removing := errgroup.WithContext(ctx)
	g.SetLimit(maxRemovals)
	var listed error
	for item, err := range s.List(removing, p.Bucket, o) {
		if listed = err; err != nil {
			break
		}
		below.Objects, below.Bytes = below.Objects+1, below.Bytes+item.Size
		g.Go(func() error {
			_, err := s.Remove(removing, foci.Name{Bucket: p.Bucket, Key: item.Key})
			return err
		})
	}
	if err := cmp.Or(g.Wait(), listed); err != nil {
		return fmt.Errorf("at most %s below %s were removed: %w", formatObjectTotals(below.Objects, below.Bytes), below.Prefix, err)
	}
	return a.print(below, func() error {
		return a.line("%s below %s removed", formatObjectTotals(below.Objects, below.Bytes), printable(below.Prefix))
	})
}

// formatObjectTotals formats a number of objects and their total size.
func formatObjectTotals(objects, bytes int64) string {
	if objects == 1 {
		return "1 object, " + settings.Size(bytes).String()
	}
	return fmt.Sprintf("%d objects, %v", objects, settings.Size(bytes))
}
