package membership

import (
	"context"
	"time"
)

// dialHedgeDelay is how long a dial may take before a second dial starts in
// parallel.
const dialHedgeDelay = 1500 * time.Millisecond

// hedgedDial runs a hedged dial: if the first dial has not finished after dialHedgeDelay,
// a second one starts in parallel. TCP waits seconds before it retransmits
// handshake packets, so without hedging a network with 5% loss would sometimes
// appear to be down.
func (d *dialer) hedgedDial(ctx context.Context, dial func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // cancels the other dial after a success
	ended := make(chan error, 2)
	begin := func() { ended <- dial(ctx) }
	d.tasks.Go(begin)
	second := time.NewTimer(dialHedgeDelay)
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
