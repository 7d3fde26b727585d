// Package placement assigns the slots of an automatic cluster to disks. A slot is the place of one token range in one group.
package placement
