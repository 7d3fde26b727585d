package fusefs

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/filesys/fusecall"
)

// caller identifies the thread that made a request. Pid is a thread ID, or 0 if the thread is outside the
// mount's PID namespace.
type caller fuse.Caller

func (c caller) status() fusecall.Status { return fusecall.StatusOf(c.Pid) }

// inGroup reports whether the caller is root or a member of a group.
func (c caller) inGroup(gid uint32) bool {
	return c.Uid == 0 || c.Gid == gid ||
		slices.Contains(strings.Fields(c.status().Field("Groups")), strconv.FormatUint(uint64(gid), 10))
}
