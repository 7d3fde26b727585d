package peer

import "testing"

func TestLoansFollowTheShareOfLocalDisks(t *testing.T) {
	for _, c := range []struct{ local, remote, want int64 }{
		{local: 4, remote: 0, want: 28},
		{local: 4, remote: 1, want: 28},
		{local: 4, remote: 4, want: 8},
		{local: 1, remote: 1, want: 7},
		{local: 4, remote: 8, want: 4},
		{local: 4, remote: 36, want: 0},
		{local: 0, remote: 4, want: 0},
	} {
		if got := loansFor(c.local, c.remote); got != c.want {
			t.Errorf("%d local and %d remote disks give %d loans, want %d", c.local, c.remote, got, c.want)
		}
	}
}
