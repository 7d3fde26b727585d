package membership

import (
	"context"
	"time"
)

// dialAgain is how long a dial may take before a second one begins beside it.
const dialAgain = 1500 * time.Millisecond

// twice dials and, if nothing has come of that for a while, a second time beside the first.
// TCP waits for seconds before it repeats the packets with which a connection begins, so a
// network that loses one in twenty would now and then seem to be down.
func (d *dialer) twice(ctx context.Context, dial func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // the other dial, when one has succeeded
	ended := make(chan error, 2)
	begin := func() { ended <- dial(ctx) }
	d.tasks.Go(begin)
	second := time.NewTimer(dialAgain)
	defer second.Stop()
	for running := 1; ; {
		select {
		case err := <-ended:
			if running--; err == nil || running == 0 {
				return err
			}
		case <-second.C:
			running++
			d.tasks.Go(begin)
		}
	}
}
