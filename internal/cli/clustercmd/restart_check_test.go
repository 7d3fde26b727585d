//go:build unix

package clustercmd_test

import (
	"testing"

	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestBrokenConfigurationAsAdvised(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		serveAudited(t)
		w, good := lapseWatch{t: t, kind: doctor.Restart}, clitest.ReadFile(t, "foci.toml")
		clitest.WriteFile(t, "foci.toml", append([]byte("misspelled = 1\n"), good...))
		w.await("the configuration file foci.toml cannot be used")
		clitest.WantOutput(t, true, "line 1: unknown key.*misspelled", "events")
		clitest.WriteFile(t, "foci.toml", good)
		w.await("")
	})
}
