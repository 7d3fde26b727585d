//go:build !amd64 || purego

package md5batch

const hasLanes = false

func hashLanes(*[4][lanes]uint32, *[lanes]*byte, int) {
	panic("md5batch: this platform has no vector code")
}
