package status

import (
	"encoding/json"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// These constants are the names of the status requests. AskTrace is followed by a trace ID.
const (
	AskNode  = wire.AskNode
	AskMesh  = "mesh"
	AskTxns  = "txns"
	AskTrace = "trace "
	AskScrub = "scrub"
	AskPaths = "paths" // probes all paths; takes seconds if an address does not respond

	AskCompact = "compact"
	AskRepair  = "repair"
	AskLayout  = "layout" // returns a Layout

	AskEvents = "events " // followed by Unix nanoseconds; returns the events after that time
)

// DoScrub asks a node to start a scrub now. The response is the same as for
// AskScrub.
const DoScrub = wire.Do + AskScrub

// DoCompact asks a node to start compaction now. The response is the same as
// for AskCompact.
const DoCompact = wire.Do + AskCompact

// DoRepair asks a node to start anti-entropy with the other groups now. The
// response is the same as for AskRepair.
const DoRepair = wire.Do + AskRepair

// Source is a process that reports its status. Its methods may be called at any time,
// by several goroutines.
type Source interface {
	Status() report.NodeReport
	Mesh() report.MeshStatus
	Txns() report.TxnStatus
	Trace(foci.TraceID) []report.TraceStep
	// ProbePaths tests the addresses of the other nodes, which may take seconds.
	ProbePaths() report.PathsStatus
	// Task describes the background storage task with the given request name. If
	// start is set, Task starts it first.
	Task(name string, start bool) (any, error)
}

// Serve responds to a status request. If it fails the request, it also returns the error.
func Serve(in *mesh.Incoming, q *wire.Ask, s Source) error {
	v, err := answer(s, q.What)
	return Respond(in, v, err)
}

// Respond answers a request with v as JSON, or fails the request if err is not nil. It returns the error that it has sent.
func Respond(in *mesh.Incoming, v any, err error) error {
	var b []byte
	if err == nil {
		b, err = json.Marshal(v)
	}
	if err != nil {
		in.Fail(err)
		return err
	}
	in.Reply(nil, b)
	return nil
}

func answer(s Source, what string) (any, error) {
	switch what {
	case AskNode:
		return s.Status(), nil
	case AskMesh:
		return s.Mesh(), nil
	case AskPaths:
		return s.ProbePaths(), nil
	case AskTxns:
		return s.Txns(), nil
	case AskScrub, DoScrub, AskCompact, DoCompact, AskRepair, DoRepair, AskLayout, AskKeys:
		name, start := strings.CutPrefix(what, wire.Do)
		return s.Task(name, start)
	}
	if name, start := strings.CutPrefix(what, wire.Do); strings.HasPrefix(name, AskCollect) || strings.HasPrefix(name, AskCompliance) {
		return s.Task(name, start)
	}
	if strings.HasPrefix(what, wire.AskNewDisk) || strings.HasPrefix(what, wire.AskMeasure) || what == wire.AskExpiries {
		return s.Task(what, false)
	}
	if what == AskDisks || what == AskHealing || strings.HasPrefix(what, wire.AskRequests) || strings.HasPrefix(what, wire.AskJobState) {
		return s.Task(what, false)
	}
	if what == AskHistoryLimits || strings.HasPrefix(what, AskEvents) || strings.HasPrefix(what, AskInventory) || strings.HasPrefix(what, wire.AskKey) {
		return s.Task(what, false)
	}
	if text, is := strings.CutPrefix(what, AskTrace); is {
		id, err := foci.ParseTraceID(text)
		if err != nil {
			return nil, err
		}
		return s.Trace(id), nil
	}
	return nil, foci.Errorf(foci.Invalid, "unknown status %.80q: want %s, %s, %s, %s, %s, %s, %s, %s or %sID", what, AskNode, AskMesh, AskPaths, AskTxns, AskScrub, AskCompact, AskRepair, AskLayout, AskTrace)
}
