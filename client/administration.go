package client

// Admin holds calls that administer a cluster. It is safe for concurrent use, and is valid until its
// client is closed.
type Admin struct{ c *Client }

// Admin returns the administrative calls. The nodes check the client's rights in each call.
func (c *Client) Admin() *Admin { return &Admin{c} }
