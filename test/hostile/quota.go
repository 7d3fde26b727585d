package hostile

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// quota is a cgroup whose processes get a tenth of one CPU.
type quota struct{ dir string }

const (
	period = 100_000 // microseconds
	share  = period / 10
)

// newQuota creates the cgroup. It uses cgroup v2 if mounted, and otherwise the v1 cpu
// controller.
func newQuota() (*quota, error) {
	name := fmt.Sprintf("foci-hostile-%d", os.Getpid())
	v2 := "/sys/fs/cgroup/cgroup.controllers"
	if _, err := os.Stat(v2); err == nil {
		_ = os.WriteFile("/sys/fs/cgroup/cgroup.subtree_control", []byte("+cpu"), 0o644) // the controller may already be enabled
		q := &quota{filepath.Join("/sys/fs/cgroup", name)}
		return q, q.make("cpu.max", fmt.Sprintf("%d %d", share, period))
	}
	q := &quota{filepath.Join("/sys/fs/cgroup/cpu", name)}
	if err := q.make("cpu.cfs_period_us", strconv.Itoa(period)); err != nil {
		return q, err
	}
	return q, q.set("cpu.cfs_quota_us", strconv.Itoa(share))
}

func (q *quota) make(file, value string) error {
	if err := os.Mkdir(q.dir, 0o755); err != nil && !os.IsExist(err) {
		return err
	}
	return q.set(file, value)
}

func (q *quota) set(file, value string) error {
	return os.WriteFile(filepath.Join(q.dir, file), []byte(value), 0o644)
}

// add moves a process and its threads into the cgroup.
func (q *quota) add(pid int) error { return q.set("cgroup.procs", strconv.Itoa(pid)) }

// remove deletes the cgroup. Its processes must have exited.
func (q *quota) remove() error { return os.Remove(q.dir) }
