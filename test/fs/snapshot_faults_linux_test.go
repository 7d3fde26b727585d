package fs

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// TestSnapshotScenarios does not run in parallel with the fault tests, whose time limits its load could break.
func TestSnapshotScenarios(t *testing.T) {
	for name, scenario := range map[string]func(*testing.T){
		"pgbench":    snapshotDuringPgbench,
		"kills":      snapshotAfterKills,
		"schedule":   scheduleWithoutMountAndWithoutOneNode,
		"full disks": func(t *testing.T) { fillWithSnapshots(t, startWithDisks(t, "112m"), syscall.ENOSPC) },
		"quota": func(t *testing.T) {
			fillWithSnapshots(t, newSmallCluster(t, quickReclaim).start("--quota", "24MiB"), syscall.EDQUOT)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t)
		})
	}
}

// snapshot takes a snapshot. The limit on the pause is generous, because the tests compete for the CPU.
func (c *cluster) snapshot(name string) {
	c.t.Helper()
	c.t.Log(c.foci("fs", "snapshot", "create", "home", name, "--max-pause", "1m"))
}

// awaitEmpty waits until the bucket holds only the root directory and the control objects.
func (c *cluster) awaitEmpty() {
	c.t.Helper()
	testwait.Until(c.t, patience, "the space returns", func() error {
		var stored struct{ Bytes int64 }
		if must(c.t, json.Unmarshal([]byte(c.foci("fs", "stat", "--json", "home")), &stored)); stored.Bytes > 2<<10 {
			return errors.New(c.foci("fs", "stat", "home"))
		}
		return nil
	})
}

// snapshotDuringPgbench takes a snapshot of a busy database, and deletes the database. A copy of the snapshot
// must start, and hold every transaction that was committed before the snapshot.
func snapshotDuringPgbench(t *testing.T) {
	pg := newPostgres(t)
	c := newSmallCluster(t, quickReclaim).start("--trash-grace", "1s")
	m := c.mount("--allow-other")
	sized(pg.initializeByCopy, pg.initialize)(m)
	server := pg.start()
	pg.createTables()
	c.snapshot("initialized")
	bench := pg.startBench()
	pg.advance(bench)
	before := pg.transactions()
	c.snapshot("busy")
	pg.advance(bench)
	later := pg.transactions()
	pg.stop(server, syscall.SIGINT)
	_ = testwait.Receive(t, patience, "pgbench to lose its connections", bench.ended)
	removeEntries(t, m.Dir)
	c.foci("fs", "snapshot", "rm", "home", "initialized")
	c.foci("fs", "check", "home", "--reclaim")

	run(t, pg.home, "cp", "-a", c.mount("--snapshot", "busy").path("data"), "restored")
	pg.data = pg.home + "/restored"
	must(t, os.Remove(pg.data+"/postmaster.pid"))
	server = pg.start()
	if pg.verify(before); pg.transactions() >= later {
		t.Error("the snapshot holds transactions that began after the snapshot")
	}
	pg.stop(server, syscall.SIGINT)
	pg.run("pg_checksums", "--check")

	c.foci("fs", "snapshot", "rm", "home", "busy")
	c.awaitEmpty()
	m.finish()
}

// snapshotAfterKills kills a mount, and then kills the creator of a snapshot while it waits for that mount.
func snapshotAfterKills(t *testing.T) {
	c := newSmallCluster(t, quickReclaim).start("--trash-grace", "1s")
	victim, m := c.mount(), c.mount()
	must(t, writeSynced(victim.path("f"), content(0, 1<<20)))
	c.snapshot("first")
	must(t, writeSynced(victim.path("f"), content(1, 1<<20)))
	victim.Kill()

	creator := c.command("fs", "snapshot", "create", "home", "killed")
	must(t, creator.Start())
	testwait.True(t, patience, "the creator starts", func() bool {
		return strings.Contains(c.foci("fs", "stat", "--json", "home"), "foci fs snapshot create")
	})
	must(t, creator.Process.Kill())
	_ = creator.Wait() // The error reports the kill.

	c.foci("fs", "check", "home", "--recover-silent") // The snapshot would wait longer for the killed mount.
	c.snapshot("second")
	removeEntries(t, m.Dir)
	c.foci("fs", "check", "home", "--reclaim")
	c.mount("--snapshot", "first").expect("f", content(0, 1<<20))
	c.mount("--snapshot", "second").expect("f", content(1, 1<<20))
	c.foci("fs", "snapshot", "rm", "home", "first", "second")
	c.awaitEmpty()
	m.finish()
}

func scheduleWithoutMountAndWithoutOneNode(t *testing.T) {
	c := startCluster(t)
	m := c.mount()
	must(t, os.WriteFile(m.path("f"), content(0, 100), 0o644))
	must(t, m.Unmount(patience))
	c.Nodes[0].Kill()
	c.foci("fs", "snapshot", "schedule", "home", "--hourly", "24", "--daily", "7")
	var first struct{ Name string }
	testwait.Until(t, patience, "the nodes take a snapshot", func() error {
		return json.NewDecoder(strings.NewReader(c.foci("fs", "snapshot", "ls", "home", "--json"))).Decode(&first)
	})
	c.mount("--snapshot", first.Name).expect("f", content(0, 100))
}

// fillWithSnapshots takes a snapshot of a full file system. Deleting the files must work and must leave the snapshot
// intact, and removing the snapshot must make room again.
func fillWithSnapshots(t *testing.T, c *cluster, full syscall.Errno) {
	m := c.mount()
	var sizes []int
	fill := func(size int) (grew bool) {
		before := len(sizes)
		for len(sizes) < 1000 {
			err := writeSynced(m.path(fmt.Sprint(len(sizes))), incompressible(len(sizes), size))
			if errors.Is(err, full) {
				break
			}
			must(t, err)
			sizes = append(sizes, size)
		}
		return len(sizes) > before
	}
	for fill(4<<20) && process.Coded() {
		c.awaitShards()
	}
	fill(256 << 10)
	c.snapshot("full")
	removeEntries(t, m.Dir)
	must(t, syncPath(m.Dir))
	c.foci("fs", "check", "home", "--reclaim")
	again := func() error { return writeSynced(m.path("again"), incompressible(0, 12<<20)) }
	if err := again(); !errors.Is(err, full) {
		t.Fatalf("a write returned %v while the snapshot holds all space, want %v", err, full)
	}
	view := c.mount("--snapshot", "full")
	for i, size := range sizes {
		view.expect(fmt.Sprint(i), incompressible(i, size))
	}
	c.foci("fs", "snapshot", "rm", "home", "full")
	testwait.Until(t, patience, "writing works again", func() error {
		err := again()
		if err != nil {
			time.Sleep(time.Second) // Each attempt writes garbage that competes with the compaction.
		}
		return err
	})
	m.finish()
}
