package foci

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// Replica is the outcome of an operation at one replica.
type Replica struct {
	Group Group
	Node  NodeID // zero: no request was sent
	Name  string // the node's name in the layout; may be empty
	Err   error  // nil: success
}

// Replicas lists the outcome at each replica of an object. It is the cause of NoQuorum and
// OutcomeUnknown errors. Use [errors.As] to get it.
type Replicas []Replica

// Found describes the actual state of an object whose condition was not met. It is the cause of
// PreconditionFailed errors. Use [errors.As] to get it.
type Found struct {
	Version Version // Version is the newest transaction, or zero if the object does not exist.
	Appends bool    // Appends reports whether the object has appends. If so, no single version identifies its content.
}

// Error describes the state of the object.
func (f Found) Error() string {
	switch {
	case f.Version.IsZero():
		return "there is no such object"
	case f.Appends:
		return fmt.Sprintf("the object has appends up to version %v, so no single version identifies its content", f.Version)
	}
	return fmt.Sprintf("its version is %v", f.Version)
}

// maxReplicaText limits the length of one replica's line, in bytes. It is long enough for all the
// attempts that a transaction records.
const maxReplicaText = 1500

// Error returns one line for each replica that failed.
func (r Replicas) Error() string {
	var lines []string
	for i := range r {
		if r[i].Err != nil {
			lines = append(lines, r[i].String())
		}
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns the errors of the replicas that failed.
func (r Replicas) Unwrap() []error {
	errs := make([]error, 0, len(r))
	for i := range r {
		if r[i].Err != nil {
			errs = append(errs, r[i].Err)
		}
	}
	return errs
}

// String returns one line with the group, the node, and "done" or the error.
func (r Replica) String() string {
	return fmt.Sprintf("group %d%s: %s", r.Group, r.node(), r.text())
}

func (r Replica) node() string {
	switch {
	case r.Node.IsZero():
		return ""
	case r.Name == "":
		return ", node " + r.Node.Short()
	}
	return ", node " + r.Name + " (" + r.Node.Short() + ")"
}

func (r Replica) text() string {
	if r.Err == nil {
		return "done"
	}
	text := r.Err.Error()
	if e, ok := r.Err.(*Error); ok {
		bare := *e
		bare.Fix = "" // The enclosing error has its own remedy.
		text = bare.Error()
	}
	text = strings.TrimPrefix(text, "node "+r.Node.Short()+": ")
	text = strings.ReplaceAll(text, "\n", "; ") // A peer's message may span lines.
	return clipped(text)
}

func clipped(text string) string {
	if len(text) > maxReplicaText {
		text = strings.ToValidUTF8(text[:maxReplicaText], "") + "…"
	}
	return text
}

// detailed is an error with extra detail that is too verbose for its message.
type detailed interface{ Detail() string }

// Attempts lists the requests that were sent to the replica, each with its time, path and result.
// It returns "" if the replica did not fail.
func (r Replica) Attempts() string {
	var d detailed
	if !errors.As(r.Err, &d) {
		return ""
	}
	return clipped(d.Detail())
}

// MarshalJSON encodes the replica's group, node and name. If the replica failed, it adds the error's
// kind and text and the list of attempts.
func (r Replica) MarshalJSON() ([]byte, error) {
	v := struct {
		Group Group  `json:"group"`
		Node  string `json:"node,omitempty"`
		Name  string `json:"name,omitempty"`
		Kind  string `json:"kind,omitempty"`
		Error string `json:"error,omitempty"`

		Attempts string `json:"attempts,omitempty"`
	}{Group: r.Group, Name: r.Name, Attempts: r.Attempts()}
	if !r.Node.IsZero() {
		v.Node = r.Node.String()
	}
	if r.Err != nil {
		v.Kind, v.Error = KindOf(r.Err).String(), r.text()
	}
	return json.Marshal(v)
}
