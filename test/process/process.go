// Package process supports tests that run real foci processes. It builds the binary, parses the
// --json output of foci up and foci serve, and measures the memory of processes.
package process

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
)

// Event is one line that foci up or foci serve prints with --json.
type Event struct {
	Event string `json:"event"` // ready, exit or respawn
	Node  string `json:"node"`
	PID   int    `json:"pid"`
	Nodes []Node `json:"nodes"` // set in the ready event of foci up

	Console string          `json:"console"` // Console is the console's link, in a ready event.
	S3      json.RawMessage `json:"s3"`      // S3 is an object with a key pair for foci up, and an address for foci serve.
}

// Node is a node process that foci up started.
type Node struct {
	Name string `json:"name"`
	PID  int    `json:"pid"`
}

// Ready is the event that a process prints once it is serving.
const Ready = "ready"

// Events calls yield for each event until the output ends. Other lines are skipped.
func Events(stdout io.Reader, yield func(Event)) {
	lines := bufio.NewScanner(stdout)
	for lines.Scan() {
		var e Event
		if json.Unmarshal(lines.Bytes(), &e) == nil {
			yield(e)
		}
	}
	if lines.Err() != nil {
		_, _ = io.Copy(io.Discard, stdout) // keep reading after an overlong line, so that the process never blocks
	}
}

// Memory is the memory usage of a process, in bytes.
type Memory struct {
	Resident  int64
	Anonymous int64 // resident memory that is not backed by a file
	Peak      int64 // highest resident memory since the process started
}

// MemoryOf returns the memory of a process, from /proc.
func MemoryOf(pid int) (m Memory, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return m, err
	}
	for line := range strings.Lines(string(text)) {
		_, _ = fmt.Sscanf(line, "VmRSS: %d kB", &m.Resident) // the other lines do not match
		_, _ = fmt.Sscanf(line, "RssAnon: %d kB", &m.Anonymous)
		_, _ = fmt.Sscanf(line, "VmHWM: %d kB", &m.Peak)
	}
	if m.Resident == 0 || m.Anonymous == 0 {
		return m, fmt.Errorf("/proc reports no memory usage for process %d", pid)
	}
	m.Resident, m.Anonymous, m.Peak = m.Resident<<10, m.Anonymous<<10, m.Peak<<10
	return m, nil
}
