package notify

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestMain(m *testing.M) {
	testmain.Parallel()
	m.Run()
}
