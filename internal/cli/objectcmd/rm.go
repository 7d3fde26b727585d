package objectcmd

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/server/settings"
)

// removeResult is the output of foci rm --json. Version is the version of the removal itself, except
// for --version in a versioned bucket, where it identifies the deleted version.
type removeResult struct {
	Key     string `json:"key"`
	Version string `json:"version"`

	// VersionID names the new delete marker, or the version that --version deleted. It is empty for a
	// plain removal in an unversioned bucket.
	VersionID    client.VersionID `json:"version_id,omitempty"`
	DeleteMarker bool             `json:"delete_marker,omitempty"` // DeleteMarker reports whether VersionID names a delete marker.
}

func printRemoval(a *command.App, r removeResult) error {
	return a.Print(r, func() error { return a.Line("%s", cmp.Or(string(r.VersionID), r.Version)) })
}

const rmHelp = `Remove each object KEY (bucket/key). A missing object causes a warning, but is not an error. With -r,
each KEY is a bucket or a prefix, and all objects below it are removed. Patterns such as *.css work only
in --include and --exclude.

In a versioned bucket, the command adds a delete marker, and foci undelete brings the object back.
--version, --versions and --old-versions delete versions permanently. If you delete the current version,
the previous version becomes current.

A version with a retention or a legal hold cannot be deleted, and neither can an object whose deletion the
bucket's policy denies to everyone. With -r, the command continues with the other objects, and fails at
the end.

  # Remove two objects
  foci rm docs/hello.txt docs/old.txt
  # Remove everything below a prefix
  foci rm -r pictures/2026
  # Remove only the temporary files below a prefix
  foci rm -r pictures/2026 --include '*.tmp'
  # Delete one version, as listed by foci history
  foci rm docs/hello.txt --version 01k9...
  # Free the space of replaced and removed content in a versioned bucket
  foci rm -r --old-versions pictures
  # Empty a versioned bucket, so that foci bucket rm can remove it
  foci rm -r --versions pictures`

func rmCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	var version string
	var when conditionFlags
	var patterns filterFlags
	var o removeOptions
	var bypass bool
	c := &cobra.Command{
		Use:   "rm KEY…",
		Short: "Remove objects, or delete their versions",
		Long:  rmHelp,
		Args:  command.UsageArgs(cobra.MinimumNArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			only, err := when.parse(c)
			filter, badPattern := patterns.parse()
			oneVersion := c.Flags().Changed("version")
			switch many := o.recursive || o.purges() || len(args) > 1; {
			case err != nil || badPattern != nil:
				return cmp.Or(err, badPattern)
			case o.versions && o.oldVersions:
				return command.Usagef("--versions also deletes the current content, which --old-versions keeps: give one of the flags")
			case !filter.IsZero() && !o.recursive:
				return command.Usagef("--include and --exclude apply to the objects below a prefix: add -r")
			case only != client.Condition{} && (many || oneVersion):
				return command.Usagef("--if-version and --fence apply to a single object: name one KEY, and leave out -r, --version and --versions")
			case oneVersion && many:
				return command.Usagef("--version applies to a single object: name one KEY, without -r and --versions")
			case bypass && !oneVersion && !o.purges():
				return command.Usagef("--%s applies only to --version, --versions and --old-versions; a plain removal adds a delete marker, which no lock prevents", bucketcmd.BypassFlag)
			}
			r.BypassGovernance = bypass
			places, err := parsePlaces(args, o.recursive, "remove")
			switch {
			case err != nil:
				return err
			case o.recursive || o.purges():
				return removeMany(c.Context(), a, &r, places, filter, o)
			case oneVersion:
				return removeVersion(c.Context(), a, &r, foci.Name{Bucket: places[0].Bucket, Key: places[0].Key}, version)
			}
			return removeObject(c.Context(), a, &r, places, only)
		},
	}
	r.Add(a, c)
	r.AddLevels(c, true)
	when.add(c, "remove", false)
	patterns.add(c, "remove")
	c.Flags().StringVar(&version, "version", "", "permanently delete only the version with this `ID`")
	c.Flags().BoolVar(&o.versions, "versions", false, "permanently delete all versions and delete markers")
	c.Flags().BoolVar(&o.oldVersions, "old-versions", false, "permanently delete all versions except the current content")
	c.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "remove all objects below each KEY")
	c.Flags().BoolVar(&bypass, bucketcmd.BypassFlag, false, "when versions are deleted, also delete versions under governance retention; needs an administrator credential")
	c.Flags().BoolVar(&o.yes, "yes", false, "skip the confirmation prompt")
	return c
}

// parsePlaces validates all arguments of a command before it changes anything. The arguments are keys, or prefixes if
// recursive is true. The verb argument names the command's action in an error.
func parsePlaces(args []string, recursive bool, verb string) ([]transfer.Place, error) {
	places := make([]transfer.Place, len(args))
	for i, arg := range args {
		if !recursive {
			if _, err := command.ParseName(arg); err != nil {
				return nil, command.Usagef("%w; use -r to %s all objects below a bucket or prefix", err, verb)
			}
		}
		var err error
		if places[i], err = transfer.ParsePlace(remotePlace(arg)); err != nil {
			return nil, err
		}
	}
	return places, nil
}

// removeObject removes objects, one after the other.
func removeObject(ctx context.Context, a *command.App, r *command.Remote, objects []transfer.Place, when client.Condition) error {
	return r.Session(ctx, a, func(s *client.Session) error {
		if err := checkWritable(ctx, s, objects...); err != nil {
			return err
		}
		guard := transfer.NewGuard(s)
		for _, p := range objects {
			if err := guard.Check(ctx, foci.Name{Bucket: p.Bucket, Key: p.Key}, transfer.DeleteObject); err != nil {
				return err
			}
		}
		var probe existenceProbe
		for _, p := range objects {
			name := foci.Name{Bucket: p.Bucket, Key: p.Key}
			if err := rejectFolder(ctx, s, name); err != nil {
				return err
			}
			missing := probe.missing(ctx, s, name)
			res, err := s.Delete(ctx, name, when)
			if err != nil {
				return err
			}
			if missing {
				a.Message("%s: no such object, so nothing was removed; foci rm -r removes the objects below a prefix%s", command.Printable(name.String()), patternHint(name.Key))
			}
			err = printRemoval(a, removeResult{name.String(), res.Version.String(), res.VersionID, res.VersionID != ""})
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
	return "; foci does not expand patterns such as * in a key"
}

// rejectFolder rejects a key that ends with a slash and is not an object. The user probably meant the
// objects below that prefix.
func rejectFolder(ctx context.Context, s *client.Session, n foci.Name) error {
	if !strings.HasSuffix(n.Key, "/") {
		return nil
	}
	_, err := s.Stat(ctx, n)
	if foci.KindOf(err) == foci.NotFound {
		return foci.Errorf(foci.NotFound, "%s is not an object: use foci rm -r to remove the objects below this prefix", command.Printable(n.String()))
	}
	return err
}

// maxRemovals is how many objects a recursive rm removes at a time.
const maxRemovals = 64

// prefixResult is the output of foci rm -r and foci undelete -r with --json, for one prefix.
type prefixResult struct {
	Prefix  string `json:"prefix"`
	Objects int64  `json:"objects"`
	Bytes   int64  `json:"bytes"`
}

// removeOptions holds the flags of foci rm that select many objects or versions.
type removeOptions struct{ recursive, versions, oldVersions, yes bool }

func (o removeOptions) purges() bool { return o.versions || o.oldVersions }

// flag returns the flag that an error names.
func (o removeOptions) flag() string {
	switch {
	case o.versions:
		return "--versions"
	case o.oldVersions:
		return "--old-versions"
	}
	return "-r"
}

// removeMany removes all objects below prefixes, or all versions of objects, after a confirmation.
func removeMany(ctx context.Context, a *command.App, r *command.Remote, places []transfer.Place, filter transfer.Filter, o removeOptions) error {
	if !o.yes && !a.Interactive() {
		return command.Usagef("rm %s needs confirmation: pass --yes when not running in a terminal", o.flag())
	}
	return r.Session(ctx, a, func(s *client.Session) (err error) {
		if err := checkWritable(ctx, s, places...); err != nil {
			return err
		}
		guard := transfer.NewGuard(s)
		for _, p := range places {
			if err := guard.Check(ctx, foci.Name{Bucket: p.Bucket}, transfer.ListAction(!o.purges())); err != nil {
				return err
			}
			selection := keyFilter{Filter: filter, prefix: p.Prefix()}
			if o.purges() {
				err = purge(ctx, a, s, guard, p, selection, o)
			} else {
				err = removeAll(ctx, a, s, guard, p, selection, o.yes)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func removeAll(ctx context.Context, a *command.App, s *client.Session, guard *transfer.Guard, p transfer.Place, filter keyFilter, yes bool) error {
	below := prefixResult{Prefix: p.Bucket + "/" + p.Prefix()}
	var denial error // denial is the error of the first object that the policy protects.
	removable := func(ctx context.Context) iter.Seq2[client.Item, error] {
		return func(yield func(client.Item, error) bool) {
			for item, err := range filter.items(s.List(ctx, p.Bucket, client.ListOptions{Prefix: p.Prefix()})) {
				if err == nil {
					err = guard.Check(ctx, foci.Name{Bucket: p.Bucket, Key: item.Key}, transfer.DeleteObject)
					if foci.KindOf(err) == foci.Denied {
						denial = cmp.Or(denial, err)
						continue
					}
				}
				if !yield(item, err) {
					return
				}
			}
		}
	}
	for item, err := range removable(ctx) {
		if err != nil {
			return err
		}
		below.Objects, below.Bytes = below.Objects+1, below.Bytes+item.Size
	}
	if below.Objects == 0 {
		return cmp.Or(denial, filter.noneSelected(p.Bucket))
	}
	if !yes {
		if err := a.Confirm(ctx, "This removes "+formatObjectTotals(below.Objects, below.Bytes)+" below "+command.Printable(below.Prefix)); err != nil {
			return err
		}
	}
	below.Objects, below.Bytes = 0, 0
	g, removing := errgroup.WithContext(ctx)
	g.SetLimit(maxRemovals)
	var listed error
	for item, err := range removable(removing) {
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
	if denial != nil {
		return fmt.Errorf("removed %s below %s, and kept the others: %w", formatObjectTotals(below.Objects, below.Bytes), command.Printable(below.Prefix), denial)
	}
	return a.Print(below, func() error {
		return a.Line("%s below %s removed", formatObjectTotals(below.Objects, below.Bytes), command.Printable(below.Prefix))
	})
}

// formatObjectTotals formats a number of objects and their total size.
func formatObjectTotals(objects, bytes int64) string {
	if objects == 1 {
		return "1 object, " + settings.Size(bytes).String()
	}
	return fmt.Sprintf("%d objects, %v", objects, settings.Size(bytes))
}
