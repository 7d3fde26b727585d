package objectcmd

import (
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// filterFlags holds --include and --exclude.
type filterFlags struct{ include, exclude []string }

// add defines the flags. Their help texts use the verb argument, such as "copy".
func (f *filterFlags) add(c *cobra.Command, verb string) {
	c.Flags().StringArrayVar(&f.include, "include", nil, verb+" only the paths that match this `PATTERN`; repeatable; see foci help patterns")
	c.Flags().StringArrayVar(&f.exclude, "exclude", nil, "do not "+verb+" the paths that match this `PATTERN`, even if they are included; repeatable")
}

func (f *filterFlags) parse() (transfer.Filter, error) {
	return transfer.ParseFilter(f.include, f.exclude)
}

// keyFilter applies a filter to the keys of a listing that starts with prefix.
type keyFilter struct {
	transfer.Filter
	prefix string
	limit  int // limit is the maximum number of selected entries, or 0 for no limit.
}

// selects reports whether to keep a key or a common prefix. A common prefix is kept unless it is
// excluded, because it may hold included keys.
func (f keyFilter) selects(key string, commonPrefix bool) bool {
	// Patterns see the same path as in foci cp -r PREFIX, even if PREFIX has no final slash.
	rel, below := strings.CutPrefix(key, transfer.Place{Key: f.prefix}.Prefix())
	if !below {
		rel = key[strings.LastIndexByte(f.prefix, '/')+1:]
	}
	if commonPrefix {
		return !f.Excludes(rel)
	}
	return f.Selects(rel)
}

// noneSelected returns the error for a listing in which the filter selects nothing.
func (f keyFilter) noneSelected(bucket string) error {
	if f.IsZero() {
		return noneBelow(bucket + "/" + f.prefix)
	}
	return foci.Errorf(foci.NotFound, "no object below %s is selected by --include and --exclude", command.Printable(bucket+"/"+f.prefix))
}

// items yields the selected items of a listing, and every error that has no key.
func (f keyFilter) items(all iter.Seq2[client.Item, error]) iter.Seq2[client.Item, error] {
	return func(yield func(client.Item, error) bool) {
		count := 0
		for item, err := range all {
			if item.Key != "" && !f.selects(item.Key, item.Prefix) {
				continue
			}
			if err == nil {
				count++
			}
			if !yield(item, err) || f.limit > 0 && count == f.limit {
				return
			}
		}
	}
}

// versions yields the selected versions of a listing, and the error that ends the listing.
func (f keyFilter) versions(all iter.Seq2[client.ObjectVersion, error]) iter.Seq2[client.ObjectVersion, error] {
	return func(yield func(client.ObjectVersion, error) bool) {
		count := 0
		for v, err := range all {
			if err == nil && !f.selects(v.Key, v.Prefix) {
				continue
			}
			if count++; !yield(v, err) || count == f.limit {
				return
			}
		}
	}
}
