package bucketcmd_test

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestMain(m *testing.M) { clitest.Main(m) }
