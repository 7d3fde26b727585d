package fusecall

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// OverridesOwner reports whether a thread is known to have CAP_FOWNER for the files of a user. In a user
// namespace, the capability covers only the users that the namespace maps.
func OverridesOwner(thread, owner uint32) bool {
	if effective, _ := strconv.ParseUint(StatusOf(thread).Field("CapEff"), 16, 64); effective&(1<<unix.CAP_FOWNER) == 0 {
		return false
	}
	own, _ := os.ReadFile("/proc/self/uid_map") // Both files are missing if the kernel has no user namespaces.
	theirs, _ := os.ReadFile(fmt.Sprintf("/proc/%d/uid_map", thread))
	return string(own) == string(theirs) || mapsUser(string(theirs), owner)
}

// mapsUser reports whether the uid_map of another namespace includes a user of this process's namespace.
func mapsUser(uidMap string, user uint32) bool {
	for line := range strings.Lines(uidMap) {
		var inside, outside, count uint32
		if _, err := fmt.Sscan(line, &inside, &outside, &count); err == nil && user >= outside && user-outside < count {
			return true
		}
	}
	return false
}
