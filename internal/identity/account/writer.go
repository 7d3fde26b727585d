package account

import (
	"cmp"

	"github.com/foci-store/foci"
)

// Writer returns the identity that the client's writes record. It omits the name of a session, which the client chooses.
func (c *Client) Writer(via foci.Via) foci.Writer {
	w := foci.Writer{Name: cmp.Or(c.Name, "anonymous"), Key: c.Identity.Key, Via: via}
	switch id := &c.Identity; {
	case id.Provider != "":
		w.Session = id.Provider + "/" + id.Subject
	case id.User != c.Name:
		w.Session = id.User
	}
	return w
}
