package node

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
)

// RequestSource is an S3 gateway whose requests administrators can watch.
type RequestSource interface {
	// Serve responds to a poll without waiting. poll is the text after the prefix wire.AskRequests. The result is sent
	// as JSON.
	Serve(poll string) (any, error)
}

// ShowRequestsOf makes the node respond to the polls of foci requests. Until then, the polls fail with NotFound.
func (n *Node) ShowRequestsOf(s RequestSource) { n.admin.requests.Store(&s) }

// DescribeListenersWith makes the node call the given function to add the facts about S3 and the console to its status.
func (n *Node) DescribeListenersWith(add func(*report.NodeReport)) { n.admin.listeners.Store(&add) }

// pollRequests serves a poll of foci requests. The dispatcher has checked that the requester is an administrator.
func (ad *adminService) pollRequests(poll string) (any, error) {
	source := ad.requests.Load()
	if source == nil {
		return nil, foci.Errorf(foci.NotFound, "this node does not serve S3")
	}
	return (*source).Serve(poll)
}
