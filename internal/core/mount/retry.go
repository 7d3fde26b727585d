package mount

import (
	"time"

	"github.com/foci-store/foci/internal/core/backoff"
)

// retrier repeats the requests of tasks, and infers the state of the store from their failures.
type retrier struct {
	*env
	stall       *stall
	session     *session
	incarnation *incarnation
	space       *space

	// denied is set once the store has denied a request for a whole TTL. Calls then fail instead of waiting.
	denied bool
	// troubledAt is when a request last failed or was slow.
	troubledAt time.Duration
}

const firstRetryDelay = 5 * time.Millisecond

// backoff returns the pause after a number of failed attempts.
func (c *Config) backoff(failures int) time.Duration {
	return backoff.Policy{First: firstRetryDelay, Max: c.pollInterval()}.Delay(failures)
}

// do implements [task.do].
func (rt *retrier) do(t *task, r Request) (Response, time.Duration) {
	refused, deniedSince, fullSince := false, never, never
	for failures := 0; ; failures++ {
		rt.incarnation.beforeRequest(t, &r)
		asked := rt.now
		response := t.send(r)
		rt.noteTrouble(&r, response.Status, asked)
		if response.Status != Denied && deniedSince != never {
			deniedSince, rt.denied = never, false
		}
		switch response.Status {
		case Denied:
			deniedSince = min(deniedSince, rt.now)
			rt.noteDenial(t, deniedSince)
		case NoSpace, OverQuota:
			fullSince = min(fullSince, rt.now)
			if response.Status == NoSpace && r.Priority != Accepted && rt.space.expectsRoom(fullSince) {
				t.sleep(min(rt.cfg.pollInterval(), maxRoomPoll))
				continue
			}
			if r.Priority != Essential {
				return response, asked
			}
			rt.space.refuseGrowth(response.Status.spaceErrno())
			rt.stall.setStuck(response.Status.spaceErrno())
			refused = true
		case Unavailable:
		default:
			if response.Status != Damaged || r.Kind == Get || r.Kind == Stat {
				if refused {
					rt.stall.setStuck(0)
				}
				if r.Kind == Put && r.Priority == Normal {
					rt.space.noteBlockStored()
				}
				rt.incarnation.afterResponse(t, &r, &response)
				return response, asked
			}
		}
		t.sleep(rt.cfg.backoff(failures))
	}
}

// noteDenial handles a request that the store has denied since the given time. A mount that has never worked
// stops. Any other mount keeps its changes and retries, because a denial can be temporary: a certificate may be
// renewed, or a single node may have denied the request while there was no quorum.
func (rt *retrier) noteDenial(t *task, since time.Duration) {
	if !rt.session.ready && rt.session.restarts == 0 {
		t.failMount(EACCES)
	}
	rt.denied = rt.denied || rt.now-since >= rt.cfg.Super.TTL
}

// noteTrouble records a response that suggests an outage of the store.
func (rt *retrier) noteTrouble(r *Request, status Status, asked time.Duration) {
	if status == Unavailable || r.Kind != Await && rt.now-asked > rt.cfg.heartbeatInterval() {
		rt.troubledAt = rt.now
	}
}
