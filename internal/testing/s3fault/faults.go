package s3fault

import (
	"fmt"
	"maps"
	"net/http"
	"time"
)

// A Fault handles a request, and reports whether it has responded. If it has not, the request goes on to the next
// rule, and finally to the store.
type Fault func(w http.ResponseWriter, r *Request) (responded bool)

// Drop closes the connection without passing on the request.
func Drop(http.ResponseWriter, *Request) bool { panic(http.ErrAbortHandler) }

// LoseResponse lets the store perform the request, and then closes the connection.
func LoseResponse(w http.ResponseWriter, r *Request) bool {
	r.Fetch()
	return Drop(w, r)
}

// CutResponse sends the headers and half the body of the store's response, and then closes the connection.
func CutResponse(w http.ResponseWriter, r *Request) bool {
	sendHalf(w, r)
	return Drop(w, r)
}

// StallResponse is like CutResponse, but keeps the connection open until the client gives up or the rule is removed.
func StallResponse(w http.ResponseWriter, r *Request) bool {
	sendHalf(w, r)
	r.wait(nil)
	return Drop(w, r)
}

func sendHalf(w http.ResponseWriter, r *Request) {
	res := r.Fetch()
	maps.Copy(w.Header(), res.Header())
	w.WriteHeader(res.Code)
	_, _ = w.Write(res.Body.Bytes()[:res.Body.Len()/2]) // The client may have gone.
	_ = http.NewResponseController(w).Flush()           // The client may have gone.
}

// Hang holds a request until the client gives up or the rule is removed. If the rule is removed, the request continues.
func Hang(_ http.ResponseWriter, r *Request) bool { return r.wait(nil) }

// Slow delays a request.
func Slow(d time.Duration) Fault {
	return func(_ http.ResponseWriter, r *Request) bool { return r.wait(time.After(d)) }
}

// wait holds the request, and reports whether the client has given up.
func (r *Request) wait(until <-chan time.Time) (gone bool) {
	r.drain()
	select {
	case <-r.Context().Done():
		return true
	case <-r.removed:
	case <-until:
	}
	return false
}

// Respond sends a fixed response without passing on the request.
func Respond(status int, body string) Fault {
	return func(w http.ResponseWriter, r *Request) bool {
		r.drain()
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body)) // The client may have gone.
		return true
	}
}

// Fail responds with an S3 error.
func Fail(status int, code string) Fault {
	return Respond(status, fmt.Sprintf(`<?xml version="1.0" encoding="UTF-8"?>`+"\n  <Error><Code>%s</Code><Message>injected fault</Message></Error>", code))
}

// Throttle responds with 503 SlowDown.
func Throttle(w http.ResponseWriter, r *Request) bool {
	return Fail(http.StatusServiceUnavailable, "SlowDown")(w, r)
}

// Refuse responds with 403 AccessDenied.
func Refuse(w http.ResponseWriter, r *Request) bool {
	return Fail(http.StatusForbidden, "AccessDenied")(w, r)
}

// ErrorIn200 responds with the status 200 and an InternalError document. The store does not see the request.
func ErrorIn200(w http.ResponseWriter, r *Request) bool {
	return Fail(http.StatusOK, "InternalError")(w, r)
}

// Before calls hook before the request goes on. The hook can change the store between two requests of a client.
func Before(hook func(*Request)) Fault {
	return func(_ http.ResponseWriter, r *Request) bool {
		hook(r)
		return false
	}
}

// After calls hook when the store has responded, before the client sees the response.
func After(hook func(*Request)) Fault {
	return func(w http.ResponseWriter, r *Request) bool {
		res := r.Fetch()
		hook(r)
		maps.Copy(w.Header(), res.Header())
		w.WriteHeader(res.Code)
		_, _ = w.Write(res.Body.Bytes()) // The client may have gone.
		return true
	}
}
