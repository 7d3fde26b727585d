package stream

// IsLocal reports whether this process sent the request to itself. The handler of such a request
// is called on the sender's goroutine.
func (in *Incoming) IsLocal() bool { return in.ch == nil }

// CloseChannel closes the channel on which the request arrived, so that the peer resends that
// channel's requests on another one. Use it when the request blocks the channel's reader or
// writer. It does not answer the request, and the request's memory stays valid.
func (in *Incoming) CloseChannel(reason error) {
	if in.ch != nil {
		in.ch.Close(reason)
	}
}
