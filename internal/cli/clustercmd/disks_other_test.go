//go:build !linux

package clustercmd_test

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestBlankDiskWaitsForHealing(t *testing.T) {
	testmain.Slow(t)
	t.Skip("needs the mounts of Linux")
}

func TestOutgrownRoomAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Skip("needs the mounts of Linux")
}
