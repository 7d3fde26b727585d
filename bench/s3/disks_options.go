package main

import (
	"flag"
	"time"
)

// diskOptions are the flags for -disks.
type diskOptions struct {
	systems, steps string
	ssd            bool
	small, large   objectSet
	idle           time.Duration
	slowdown       int
}

// objectSet is a number of objects with one size.
type objectSet struct {
	count, kib int64
}

const (
	allDiskSteps       = "start,list,get,idle,rebuild,latency"
	defaultDiskSystems = "foci,minio,garage"
)

func (o *diskOptions) addFlags() {
	flag.StringVar(&o.steps, "steps", allDiskSteps, "with -disks: the steps to run after the puts")
	flag.BoolVar(&o.ssd, "ssd", false, "with -disks: keep Foci's indexes and Garage's metadata in -dir instead of on the modelled disks")
	flag.Int64Var(&o.small.count, "small-count", 1500, "with -disks: number of small objects")
	flag.Int64Var(&o.small.kib, "small-kib", 100, "with -disks: size of a small object in KiB")
	flag.Int64Var(&o.large.count, "large-count", 20, "with -disks: number of large objects")
	flag.Int64Var(&o.large.kib, "large-kib", 16<<10, "with -disks: size of a large object in KiB")
	flag.IntVar(&o.slowdown, "slowdown", 1, "with -disks or -server: make the disks wait this many times longer, if the CPU cannot keep them busy")
	flag.DurationVar(&o.idle, "idle", time.Minute, "with -disks: duration of the idle step, and of the requests without a rebuild;\nwith -sites: the longest pause")
}
