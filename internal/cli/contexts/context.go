package contexts

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
)

// Context holds the settings that commands need to connect to one cluster.
type Context struct {
	Name       string   `json:"name"`                 // letters, digits, '.', '_' and '-'; 1 to 64
	Cluster    string   `json:"cluster,omitempty"`    // cluster name; nodes of other clusters reject it
	Remotes    []string `json:"remotes"`              // see [route.ParseRemote]; 1 to 64
	Members    []string `json:"members,omitempty"`    // discovered nodes; at most 16
	Tables     string   `json:"tables,omitempty"`     // in the format of --tables
	Credential string   `json:"credential,omitempty"` // absolute path of a file; empty: none
	Local      bool     `json:"local,omitempty"`      // created by foci up; dropped when its directory is deleted
}

// The limits of a context and of their number.
const (
	maxName    = 64
	maxText    = 256 // of a cluster and of tables
	maxPath    = 4096
	maxRemotes = 64
	maxMembers = 16
	maxAll     = 256
)

// Validate reports what is wrong with a context, as an Invalid error.
func (c *Context) Validate() error {
	switch {
	case c.Name == "" || len(c.Name) > maxName || strings.Trim(c.Name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != "":
		return foci.Errorf(foci.Invalid, "context %q: want 1 to %d letters, digits, '.', '_' and '-'", foci.Clip(c.Name), maxName)
	case len(c.Remotes) == 0 || len(c.Remotes) > maxRemotes:
		return foci.Errorf(foci.Invalid, "context %s: %d remotes; want 1 to %d", c.Name, len(c.Remotes), maxRemotes)
	case len(c.Members) > maxMembers:
		return foci.Errorf(foci.Invalid, "context %s: %d members; at most %d", c.Name, len(c.Members), maxMembers)
	case len(c.Cluster) > maxText || len(c.Tables) > maxText:
		return foci.Errorf(foci.Invalid, "context %s: its cluster or tables are longer than %d bytes", c.Name, maxText)
	case c.Credential != "" && (!filepath.IsAbs(c.Credential) || len(c.Credential) > maxPath || strings.ContainsRune(c.Credential, 0)):
		return foci.Errorf(foci.Invalid, "context %s: credential %q: want the absolute path of a file", c.Name, foci.Clip(c.Credential))
	}
	for _, s := range slices.Concat(c.Remotes, c.Members) {
		if _, err := route.ParseRemote(s); err != nil {
			return foci.Errorf(foci.Invalid, "context %s: %w", c.Name, err)
		}
	}
	return nil
}

// reaches reports whether a remote leads to this cluster, as far as is known.
func (c *Context) reaches(remote string) bool {
	want := place(remote)
	return want != "" && slices.ContainsFunc(slices.Concat(c.Remotes, c.Members), func(s string) bool { return place(s) == want })
}

// place returns a remote in a comparable form, without its address family. It returns "" for an
// invalid remote.
func place(remote string) string {
	r, err := route.ParseRemote(remote)
	switch {
	case err != nil:
		return ""
	case r.Service != "":
		return r.String()
	case r.Host == "localhost":
		r.Host = "127.0.0.1"
	}
	return r.HostPort()
}

// All are the contexts of a user.
type All struct {
	Selected string    `json:"selected,omitempty"` // the name of one; empty: none
	Contexts []Context `json:"contexts"`           // the newest last
}

// Named returns the context of a name, or nil.
func (a *All) Named(name string) *Context {
	i := slices.IndexFunc(a.Contexts, func(c Context) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &a.Contexts[i]
}

// Reaching returns the context of the cluster that all these remotes lead to: the selected
// one, or else the newest; nil if there is none.
func (a *All) Reaching(remotes []string) *Context {
	reaches := func(c *Context) bool {
		return c != nil && !slices.ContainsFunc(remotes, func(r string) bool { return !c.reaches(r) })
	}
	if c := a.Named(a.Selected); reaches(c) {
		return c
	}
	for i := len(a.Contexts) - 1; i >= 0; i-- {
		if c := &a.Contexts[i]; reaches(c) {
			return c
		}
	}
	return nil
}

// Add adds and selects a context. It replaces any context of the same name. A local context also
// replaces the local contexts that share an address with it.
func (a *All) Add(c Context) error {
	if err := c.Validate(); err != nil {
		return err
	}
	a.Contexts = slices.DeleteFunc(a.Contexts, func(old Context) bool {
		return old.Name == c.Name || old.Local && c.Local && slices.ContainsFunc(c.Remotes, old.reaches)
	})
	if len(a.Contexts) >= maxAll {
		return foci.Errorf(foci.TooLarge, "there are %d contexts already: remove one with foci context rm", maxAll)
	}
	a.Contexts, a.Selected = append(a.Contexts, c), c.Name
	return nil
}

// Remove removes a context. It reports whether there was one.
func (a *All) Remove(name string) bool {
	n := len(a.Contexts)
	a.Contexts = slices.DeleteFunc(a.Contexts, func(c Context) bool { return c.Name == name })
	if a.Selected == name {
		a.Selected = ""
	}
	return len(a.Contexts) < n
}

// Met records the addresses of discovered members, except those already in Remotes. It reports
// whether the context changed.
func (c *Context) Met(members []string) bool {
	others := slices.DeleteFunc(slices.Clone(members), func(m string) bool {
		return place(m) == "" || slices.ContainsFunc(c.Remotes, func(r string) bool { return place(r) == place(m) })
	})
	slices.Sort(others)
	others = slices.Compact(others)
	others = others[:min(len(others), maxMembers)]
	if len(others) == 0 || slices.Equal(others, c.Members) {
		return false
	}
	c.Members = others
	return true
}
