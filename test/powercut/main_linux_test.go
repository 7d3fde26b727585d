package powercut

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/foci-store/foci/test/process"
)

// binaryVariable passes the path of foci to the copy of the test that runs in the mount namespace.
const binaryVariable = "FOCI_TEST_POWER_BINARY"

// patience is the timeout of every wait.
const patience = 2 * time.Minute

var (
	binary     = os.Getenv(binaryVariable)
	skipReason string
)

func TestMain(m *testing.M) {
	process.Parallel(process.UsualParallel)
	switch {
	case binary != "":
		process.DropInheritedMounts()
		if err := holdNamespace(); err != nil {
			panic(err)
		}
	case os.Getenv("FOCI_POWER_CUTS")+os.Getenv("FOCI_POWER_REPLAY")+os.Getenv("FOCI_SLEEP") == "":
		skipReason = "this test takes minutes: set FOCI_POWER_CUTS to the number of cuts for each scenario and file system"
	default:
		skipReason = process.RerunWithMounts(binaryVariable)
	}
	os.Exit(m.Run())
}

// holder is a process that exits just after this process. The variable keeps the pipe to the holder open.
var holder = exec.Command("cat")

// holdNamespace makes the mount namespace outlive this process. The last process of a namespace unmounts its file systems.
// If this process were the last one after a panic, the unmount would wait forever for the disks that this process serves.
func holdNamespace() error {
	if _, err := holder.StdinPipe(); err != nil {
		return err
	}
	return holder.Start()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// execute runs a program, and adds the program's output to the error.
func execute(program string, args ...string) error {
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w\n%s", program, args, err, out)
	}
	return nil
}
