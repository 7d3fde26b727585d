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
	Name       string   `json:"name"`                 // 1 to 64 letters, digits, '.', '_' or '-'
	Cluster    string   `json:"cluster,omitempty"`    // cluster name; nodes of other clusters reject the connection
	Remotes    []string `json:"remotes"`              // 1 to 64 addresses in the format of [route.ParseRemote]
	Members    []string `json:"members,omitempty"`    // discovered nodes; at most 16
	Tables     string   `json:"tables,omitempty"`     // in the format of --tables
	Credential string   `json:"credential,omitempty"` // absolute path of the credential file; empty if there is none
	Local      bool     `json:"local,omitempty"`      // created by foci up; dropped when its directory is deleted
}

// Limits on the size of a context and on the number of contexts.
const (
	maxName     = 64
	maxText     = 256 // maximum length of the Cluster and Tables fields
	maxPath     = 4096
	maxRemotes  = 64
	maxMembers  = 16
	maxContexts = 256
)

// Validate returns an Invalid error if the context is not valid.
func (c *Context) Validate() error {
	switch {
	case c.Name == "" || len(c.Name) > maxName || strings.Trim(c.Name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != "":
		return foci.Errorf(foci.Invalid, "context %q: want 1 to %d letters, digits, '.', '_' and '-'", foci.Clip(c.Name), maxName)
	case len(c.Remotes) == 0 || len(c.Remotes) > maxRemotes:
		return foci.Errorf(foci.Invalid, "context %s: %d remotes; want 1 to %d", c.Name, len(c.Remotes), maxRemotes)
	case len(c.Members) > maxMembers:
		return foci.Errorf(foci.Invalid, "context %s: %d members; the limit is %d", c.Name, len(c.Members), maxMembers)
	case len(c.Cluster) > maxText || len(c.Tables) > maxText:
		return foci.Errorf(foci.Invalid, "context %s: the cluster name or the list of route tables is longer than %d bytes", c.Name, maxText)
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

// hasRemote reports whether remote is a known address of this cluster.
func (c *Context) hasRemote(remote string) bool {
	want := normalizeRemote(remote)
	return want != "" && slices.ContainsFunc(slices.Concat(c.Remotes, c.Members), func(s string) bool { return normalizeRemote(s) == want })
}

// normalizeRemote returns a remote in a comparable form, without its address family. It returns ""
// for an invalid remote.
func normalizeRemote(remote string) string {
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

// All holds all contexts of one user.
type All struct {
	Selected string    `json:"selected,omitempty"` // name of the selected context; empty if none is selected
	Contexts []Context `json:"contexts"`           // oldest first
}

// Named returns the context with the given name, or nil.
func (a *All) Named(name string) *Context {
	i := slices.IndexFunc(a.Contexts, func(c Context) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &a.Contexts[i]
}

// ForRemotes returns a context that knows all of the given addresses, or nil. If several contexts
// match, it prefers the selected context, and then the newest.
func (a *All) ForRemotes(remotes []string) *Context {
	reaches := func(c *Context) bool {
		return c != nil && !slices.ContainsFunc(remotes, func(r string) bool { return !c.hasRemote(r) })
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
		return old.Name == c.Name || old.Local && c.Local && slices.ContainsFunc(c.Remotes, old.hasRemote)
	})
	if len(a.Contexts) >= maxContexts {
		return foci.Errorf(foci.TooLarge, "there are %d contexts already: remove one with foci context rm", maxContexts)
	}
	a.Contexts, a.Selected = append(a.Contexts, c), c.Name
	return nil
}

// Remove removes the named context and reports whether it existed.
func (a *All) Remove(name string) bool {
	n := len(a.Contexts)
	a.Contexts = slices.DeleteFunc(a.Contexts, func(c Context) bool { return c.Name == name })
	if a.Selected == name {
		a.Selected = ""
	}
	return len(a.Contexts) < n
}

// RecordMembers records the addresses of discovered members, except those already in Remotes. It
// reports whether the context changed.
func (c *Context) RecordMembers(members []string) bool {
	others := slices.DeleteFunc(slices.Clone(members), func(m string) bool {
		return normalizeRemote(m) == "" || slices.ContainsFunc(c.Remotes, func(r string) bool { return normalizeRemote(r) == normalizeRemote(m) })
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
