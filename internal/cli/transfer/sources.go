package transfer

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/foci-store/foci"
)

// planSources plans a copy of several sources into the folder o.To, where each source keeps its name.
// It checks the names first, so that a mistake copies nothing.
func (c *Copy) planSources(ctx context.Context, o *Options) error {
	sources := append([]Place{o.From}, o.More...)
	names, err := o.targetNames(sources)
	if err != nil {
		return err
	}
	c.jobs = func(yield func(job) bool) {
		for i, from := range sources {
			one, err := o.planSource(ctx, from, names[i])
			c.closers = append(c.closers, one.closers...)
			if err != nil {
				one.jobs = single(job{path: from.String(), err: err})
			}
			for j := range one.jobs {
				if j.do = one.do; !yield(j) {
					return
				}
			}
		}
	}
	return nil
}

// planSource plans the copy of one of several sources.
func (o Options) planSource(ctx context.Context, from Place, name string) (*Copy, error) {
	folder := o.To.join("")
	o.From, o.More = from, nil
	if o.Recursive && !from.Remote {
		info, err := os.Stat(from.Path)
		o.Recursive = err == nil && info.IsDir()
	}
	if o.Recursive {
		if !folder.Remote {
			if err := refuseLink(workingFolder{}, filepath.Join(folder.Path, name)); err != nil {
				return new(Copy), err
			}
		}
		o.To, o.Filter.root = folder.join(name+"/"), name+"/" // Patterns see the path in the target folder.
		one, err := New(ctx, o)
		if foci.KindOf(err) != foci.NotFound || !from.Remote || from.Key == from.Prefix() {
			return one, err
		}
		o.Recursive = false // The source is not a prefix, but it may be an object.
	}
	o.To, o.Filter.root = folder, ""
	return New(ctx, o)
}

// targetNames returns the name that each source gets in the target folder.
func (o *Options) targetNames(sources []Place) ([]string, error) {
	if !o.To.Remote {
		if info, err := os.Stat(o.To.Path); err == nil && !info.IsDir() {
			return nil, badArgument("%s is not a folder: with several sources, DST must be a folder or a prefix", o.To.Path)
		}
	}
	names := make([]string, len(sources))
	taken := map[string]Place{}
	for i, from := range sources {
		name, err := o.targetName(from)
		if err != nil {
			return nil, err
		}
		if other, ok := taken[name]; ok {
			return nil, badArgument("%s and %s would both be copied to %s: copy them with separate commands, to different targets", other, from, o.To.join(name))
		}
		names[i], taken[name] = name, from
	}
	return names, nil
}

func (o *Options) targetName(from Place) (string, error) {
	var name string
	switch {
	case from.Remote && !o.Recursive && from.Key == from.Prefix():
		return "", badArgument("%s is a folder; use -r to copy folders", from)
	case from.Remote:
		name = path.Base(from.Bucket + "/" + from.Key)
	default:
		if _, err := o.statSource(from.Path); err != nil {
			return "", err
		}
		full, err := filepath.Abs(from.Path)
		if err != nil {
			return "", err
		}
		name = filepath.ToSlash(filepath.Base(full))
	}
	if strings.Contains(name, "/") || !o.To.Remote && safeRelative(name) != nil {
		return "", badArgument("%s has no name that can be used in DST: copy it with a separate command", from)
	}
	return name, nil
}
