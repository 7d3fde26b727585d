package usage

import (
	"os"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/base/files"
)

// Resident is the resident memory of this process in bytes, shared pages included.
// It is 0 on systems other than Linux.
func Resident() uint64 {
	const longest = 4 << 10
	text, err := files.ReadFile(files.OS(), "/proc/self/statm", longest)
	if err != nil {
		return 0
	}
	return residentOf(string(text), os.Getpagesize())
}

// residentOf parses /proc/self/statm, whose second field is the number of
// resident pages.
func residentOf(statm string, page int) uint64 {
	fields := strings.Fields(statm)
	if len(fields) < 2 {
		return 0
	}
	pages, err := strconv.ParseUint(fields[1], 10, 64)
	if err != nil {
		return 0
	}
	return pages * uint64(page)
}
