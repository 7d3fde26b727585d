package otlp

import (
	"encoding/binary"
	"encoding/hex"
	"hash/fnv"
	"strconv"
	"time"

	"github.com/foci-store/foci/client"
)

// The messages of OTLP, with the fields that are used here.
type (
	export struct {
		ResourceSpans []resourceSpans `json:"resourceSpans"`
	}
	resourceSpans struct {
		Resource   resource     `json:"resource"`
		ScopeSpans []scopeSpans `json:"scopeSpans"`
	}
	resource struct {
		Attributes []attribute `json:"attributes"`
	}
	scopeSpans struct {
		Scope scope  `json:"scope"`
		Spans []span `json:"spans"`
	}
	scope struct {
		Name string `json:"name"`
	}
	span struct {
		TraceID    string      `json:"traceId"`
		SpanID     string      `json:"spanId"`
		Parent     string      `json:"parentSpanId"`
		Name       string      `json:"name"`
		Kind       int         `json:"kind"`
		Start      string      `json:"startTimeUnixNano"`
		End        string      `json:"endTimeUnixNano"`
		Attributes []attribute `json:"attributes,omitempty"`
		Events     []event     `json:"events,omitempty"`
		Status     *outcome    `json:"status,omitempty"`
	}
	event struct {
		At   string `json:"timeUnixNano"`
		Name string `json:"name"`
	}
	outcome struct {
		Code int `json:"code"`
	}
	attribute struct {
		Key   string `json:"key"`
		Value value  `json:"value"`
	}
	value struct {
		Text string `json:"stringValue"`
	}
)

// Constants that the OTLP protocol defines.
const (
	kindServer  = 2
	kindClient  = 3
	statusError = 2
)

func text(key, v string) attribute { return attribute{key, value{v}} }

func nanos(t time.Time) string { return strconv.FormatInt(t.UnixNano(), 10) }

// exportOf builds the OTLP message for a call: its span and the spans of the processes that took part.
func exportOf(c *Call, steps []client.TraceStep) export {
	trace, own := hex.EncodeToString(c.Parent.Trace[:]), c.span("")
	root := span{
		TraceID: trace, SpanID: own, Parent: hex.EncodeToString(c.Parent.Span[:]), Name: c.Name, Kind: kindServer,
		Start: nanos(c.Began), End: nanos(c.Ended), Attributes: []attribute{text("foci.trace", c.Parent.ID().String()), text("result", c.Result)},
	}
	if c.Made {
		root.Kind = kindClient
	}
	if c.Failed {
		root.Status = &outcome{statusError}
	}
	all := export{[]resourceSpans{spansOf(c.By, root)}}
	at := map[string]*span{}
	var order []string
	for i := range steps {
		s := &steps[i]
		one := at[s.Name]
		if one == nil {
			one = &span{TraceID: trace, SpanID: c.span(s.Name), Parent: own, Name: "steps", Kind: kindServer, Start: nanos(s.At)}
			at[s.Name], order = one, append(order, s.Name)
		}
		one.End = nanos(s.At)
		one.Events = append(one.Events, event{nanos(s.At), s.What})
	}
	for _, name := range order {
		process := name
		if name == "client" { // Client.Trace uses this name for the local process.
			process = c.By
		}
		all.ResourceSpans = append(all.ResourceSpans, spansOf(process, *at[name]))
	}
	return all
}

func spansOf(process string, s span) resourceSpans {
	return resourceSpans{
		Resource:   resource{[]attribute{text("service.name", "foci"), text("service.instance.id", process)}},
		ScopeSpans: []scopeSpans{{scope{"foci"}, []span{s}}},
	}
}

// span returns the span ID of a process within the call, or of the call itself if process is "".
func (c *Call) span(process string) string {
	h := fnv.New64a()
	_, _ = h.Write(c.Parent.Trace[:]) // Writing to a hash never fails.
	_, _ = h.Write(c.Parent.Span[:])
	_, _ = h.Write(binary.LittleEndian.AppendUint64([]byte(c.By+"\x00"+process), uint64(c.Began.UnixNano())))
	return hex.EncodeToString(h.Sum(nil))
}
