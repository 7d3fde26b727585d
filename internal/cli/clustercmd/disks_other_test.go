//go:build !linux

package clustercmd_test

import "testing"

func TestBlankDiskWaitsForHealing(t *testing.T) { t.Skip("needs the mounts of Linux") }
