package healplan

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/testing/story"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRandomWalk mixes faults, steps of moves and an operator's commands. Every layout must survive encoding and
// reduction, and no edit of healing may be invalid. Once all hardware works again, healing must come to rest with every
// backend in use that the operator has not removed, and without any removed backend.
func TestRandomWalk(t *testing.T) {
	testmain.Slow(t)
	seeds := uint64(12)
	if os.Getenv("FOCI_FULL") != "" {
		seeds = 300
	}
	for seed := range seeds {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			w := &walker{player: &player{Story: &story.Story{T: t}}, dice: rand.New(rand.NewPCG(seed, 0)), removed: map[foci.BackendID]bool{}}
			defer func() {
				if t.Failed() {
					t.Log("\n" + strings.Join(w.log, "\n"))
				}
			}()
			w.do("cluster a=1,1 b=2,2 c=3 d=1 e=2 f=3 g=3")
			for range 50 {
				w.step()
				w.checkLayout()
			}
			w.checkRest()
		})
	}
}

type walker struct {
	*player
	dice    *rand.Rand
	log     []string
	removed map[foci.BackendID]bool // removed holds the backends that have left the layout on an operator's command.
}

// do plays an event of a story, and reports whether the event has succeeded.
func (w *walker) do(event string) bool {
	w.log = append(w.log, event)
	effects := w.event(strings.Fields(event))
	for _, e := range effects {
		w.log = append(w.log, "    "+e)
		if strings.HasPrefix(e, "waits, "+string(healing.Refused)) && !strings.Contains(e, "accepted a loss") {
			w.T.Fatalf("an edit has failed: %s", e)
		}
	}
	return len(effects) == 0 || !strings.HasPrefix(effects[0], "error")
}

func (w *walker) pick(words ...string) string { return words[w.dice.IntN(len(words))] }

func (w *walker) step() {
	name := w.pick(slices.Sorted(maps.Keys(w.named))...)
	id, node := w.named[name], name[:1]
	switch n := w.dice.IntN(100); {
	case n < 11:
		w.do(w.pick("fail ", "fail ", "fail ", "failing ") + name)
	case n < 14 && w.mayLose(id):
		w.do("blank " + name)
	case n < 18:
		w.do("down " + node)
	case n < 21:
		w.do("trouble " + node + " " + w.pick("hung-directory", "unsaved-layout", "wrong-clock", "no-master-key"))
	case n < 23 && w.disks[id].state == healing.Serving:
		w.do("opening 1% " + name)
	case n < 36:
		w.do("up " + node)
		w.do("trouble " + node)
		if state := w.disks[id].state; state == healing.Failed || state == healing.Recovering {
			w.do("serve " + name)
		}
	case n < 54 && len(w.l.Moves) > 0:
		if to := w.l.Moves[w.dice.IntN(len(w.l.Moves))].To; w.works(to) {
			w.do("advance " + w.disks[to].name)
		}
	case n < 58:
		w.do("complete")
	case n < 68:
		w.operate(name)
	case n < 70:
		w.do(w.pick("restart", "occupy 85 "+name, "operator maintenance "+node+" 20m"))
	default:
		w.do("wait " + w.pick("0m", "1m", "11m", "11m", "61m"))
		w.checkExplained()
	}
	for id := range w.disks {
		if w.l.Backend(id) == nil && w.l.VacancyOf(id) == nil {
			w.removed[id] = true
		} else if w.removed[id] {
			w.T.Fatalf("the removed backend %s has returned", w.disks[id].name)
		}
	}
}

// checkExplained checks that each backend serves, is being rebuilt, or has a wait.
func (w *walker) checkExplained() {
	_, last := w.decide()
	for _, b := range w.l.Backends {
		explains := func(wait healing.Wait) bool {
			return wait.Backend == b.ID || wait.Backend == b.DiskID() || wait.Backend.IsZero() && wait.Node == b.Node
		}
		if !w.works(b.ID) && !w.l.IsGivingUpAll(&b) && !slices.ContainsFunc(last.Waits, explains) {
			w.T.Fatalf("healing neither repairs %s nor says why it waits", w.disks[b.ID].name)
		}
	}
}

func (w *walker) operate(name string) {
	group := strconv.Itoa(1 + w.dice.IntN(3))
	switch command := w.pick("add", "remove", "weight", "cancel", "give-up", "refill", "lost", "on"); command {
	case "add":
		w.do("operator add " + name[:1] + strconv.Itoa(len(w.disks)) + " " + group)
	case "weight":
		w.do("operator weight " + name + " " + w.pick("50", "200"))
	case "lost":
		w.do("operator " + w.pick("lost ", "remove-node ") + name[:1])
	case "refill", "give-up":
		if w.mayLose(w.named[name]) {
			w.do("operator " + command + " " + name)
		}
	default:
		w.do("operator " + command + " " + name)
	}
}

// mayLose reports whether the other groups have all their data, so that a backend can lose its data.
func (w *walker) mayLose(id foci.BackendID) bool {
	lost := w.l.Backend(id)
	return lost == nil || !slices.ContainsFunc(w.l.Backends, func(b layout.Backend) bool {
		state, m := w.disks[b.ID].state, w.l.MoveTo(b.ID)
		return b.Group != lost.Group && (state == healing.Blank || state == healing.Emptied || m != nil && m.Switched != 0)
	})
}

func (w *walker) checkLayout() {
	if w.dice.IntN(10) > 0 {
		return
	}
	text, err := w.l.Marshal()
	if err == nil {
		_, err = layout.Parse(text)
	}
	if err != nil {
		w.T.Fatal(err)
	}
}

// checkRest repairs all hardware, and checks that healing finishes its work.
func (w *walker) checkRest() {
	clear(w.isDown)
	clear(w.troubles)
	for _, name := range slices.Sorted(maps.Keys(w.named)) {
		d := w.disks[w.named[name]]
		d.foreign, d.isFailing = 0, false
		if d.state == healing.Failed || d.state == healing.Recovering {
			d.state = healing.Serving
		}
	}
	w.do("operator on")
	w.do("wait 20m") // The maintenance expires.
	var last Decision
	for range 20 {
		for _, v := range w.l.Vacancies {
			if v.Retired && v.State == layout.Vacant {
				w.do("blank " + w.disks[v.ID].name)
			}
		}
		w.do("wait 0m")
		w.do("complete")
		_, last = w.decide()
		isStuck := func(wait healing.Wait) bool { return !wait.Reason.EndsByItself() && wait.Reason != healing.NoDisk }
		if len(w.l.Moves) == 0 && !slices.ContainsFunc(last.Waits, func(wait healing.Wait) bool { return !isStuck(wait) }) {
			break
		}
		longest := time.Duration(0)
		for _, wait := range last.Waits {
			longest = max(longest, wait.Left, 20*time.Minute)
		}
		w.do("wait " + longest.String())
	}
	for _, wait := range last.Waits {
		// The operator may have left a group without a second disk, or may have put several groups on one node.
		if !slices.Contains([]healing.Reason{healing.NoTarget, healing.LessTolerance}, wait.Reason) {
			w.T.Errorf("healing still waits: %s", w.readable(wait.Text))
		}
	}
	if len(w.l.Moves) > 0 {
		w.T.Errorf("moves remain: %q", w.describe([]foci.Group{1, 2, 3}))
	}
}
