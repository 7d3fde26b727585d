package main

import (
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// cpuTime is the user and system time of a system's processes.
type cpuTime struct{ servers, mounts time.Duration }

// The results store a row's CPU times under the row's name followed by one of these suffixes.
const (
	serversCPU = " servers"
	mountsCPU  = " mounts"
)

// cpuOf returns the CPU time that some running processes have used.
func cpuOf(pids []int) (sum time.Duration, err error) {
	for _, pid := range pids {
		var t unix.Timespec
		if err := unix.ClockGettime(int32(^pid<<3|2), &t); err != nil { // the clock of clock_getcpuclockid(3)
			return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
		}
		sum += time.Duration(t.Nano())
	}
	return sum, nil
}

func (s *server) cpuSoFar(mounts []int) (t cpuTime, err error) {
	if t.servers, err = cpuOf(s.servers); err != nil {
		return t, err
	}
	t.mounts, err = cpuOf(mounts)
	return t, err
}

// metered runs the n operations of a row, and returns the operations per second. It also records the CPU time per
// operation of the servers, of the main mount, and of any other mounts whose process IDs are passed in.
func (s *server) metered(row string, n int, work func() error, otherMounts ...int) (float64, error) {
	mounts := append(otherMounts, s.mounted.PID())
	before, err := s.cpuSoFar(mounts)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if err := work(); err != nil {
		return 0, err
	}
	rate := float64(n) / time.Since(began).Seconds()
	after, err := s.cpuSoFar(mounts)
	s.cpu[row] = cpuTime{(after.servers - before.servers) / time.Duration(n), (after.mounts - before.mounts) / time.Duration(n)}
	return rate, err
}

func (r results) addCPU(row, column string, t cpuTime) {
	r.add(row+serversCPU, column, t.servers.Seconds()*1e6)
	r.add(row+mountsCPU, column, t.mounts.Seconds()*1e6)
}

// cpuTable formats the CPU times as Markdown, after an empty line. It returns nothing if no row has CPU times.
func (r results) cpuTable(columns []system, rows []workload) string {
	if len(columns) == 0 {
		return ""
	}
	var body strings.Builder
	for _, w := range rows {
		if r[cell{w.name + mountsCPU, columns[0].name}] == nil {
			continue
		}
		fmt.Fprintf(&body, "| %s |", w.name)
		for _, y := range columns {
			fmt.Fprintf(&body, " %.0f + %.0f |", r.median(w.name+serversCPU, y.name), r.median(w.name+mountsCPU, y.name))
		}
		body.WriteString("\n")
	}
	if body.Len() == 0 {
		return ""
	}
	heading := "| CPU time of servers + mounts, µs per operation |"
	for _, y := range columns {
		heading += " " + y.title + " |"
	}
	return fmt.Sprintf("\n%s\n|%s\n%s", heading, strings.Repeat("---|", len(columns)+1), &body)
}
