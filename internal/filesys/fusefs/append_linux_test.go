package fusefs_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestAppendFlagKeepsDataOfOtherMounts(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	needSystemCalls(t)
	a, b := twoMounts(t)
	for _, mode := range []int{os.O_WRONLY, os.O_RDWR} {
		name, want := fmt.Sprint("log", mode), ""
		other := open(t, a.path(name), os.O_CREATE|os.O_WRONLY|os.O_APPEND)
		f := open(t, b.path(name), mode)
		for _, size := range []int{1, 9000, 3, 3 << 20} {
			record := strings.Repeat("x", size)
			writeString(t, other, "precious")
			_, err := unix.Pwritev2(int(f.Fd()), [][]byte{[]byte(record)}, 0, unix.RWF_APPEND)
			must(t, err)
			want += "precious" + record
			wantContent(t, a.path(name), want)
		}
		// Without the flag, a write at the old end must stay there.
		writeString(t, other, "old")
		_, err := unix.Pwritev2(int(f.Fd()), [][]byte{[]byte("new")}, int64(len(want)), 0)
		must(t, err)
		wantContent(t, a.path(name), want+"new")
		wantContent(t, b.path(name), want+"new")
	}
}

func TestNoAppendFlagWritesAtOffset(t *testing.T) {
	t.Parallel()
	needSystemCalls(t)
	m := newCluster(t).mount()
	f := open(t, m.path("log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND)
	writeString(t, f, "old header")
	_, err := unix.Pwritev2(int(f.Fd()), [][]byte{[]byte("new")}, 0, unix.RWF_NOAPPEND)
	if errors.Is(err, unix.EOPNOTSUPP) {
		t.Skip("RWF_NOAPPEND needs Linux 6.9")
	}
	must(t, err)
	wantContent(t, m.path("log"), "new header")
}

// The calls of fstat send sizes to the kernel that race with the writes.
func TestConcurrentAppendFlagsLoseNothing(t *testing.T) {
	t.Parallel()
	needSystemCalls(t)
	a, b := twoMounts(t)
	records := testmain.Size(100, 300)
	var wg sync.WaitGroup
	for _, m := range []*mounted{a, b} {
		for _, mode := range []int{os.O_WRONLY, os.O_RDWR} {
			fd := int(open(t, m.path("log"), os.O_CREATE|mode).Fd())
			wg.Go(func() {
				for range records {
					_, err := unix.Pwritev2(fd, [][]byte{{'x'}}, 0, unix.RWF_APPEND)
					if err := errors.Join(err, unix.Fstat(fd, new(unix.Stat_t))); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
	}
	wg.Wait()
	wantContent(t, a.path("log"), strings.Repeat("x", 4*records))
}
