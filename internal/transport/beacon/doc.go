// Package beacon lets the nodes of a cluster discover each other by UDP
// multicast. Each node periodically announces its addresses in one packet. A
// node that receives an announcement from an unknown node dials that node, so
// announcements need no response.
//
// A packet is accepted if its MAC was made with the cluster key, its timestamp
// is close to the local clock, and it is newer than the node's previous packet.
// Other packets are counted and dropped. At worst, a replayed packet causes one dial to an address
// that is a few minutes out of date. An attacker who listens at that address fails mutual
// authentication.
//
// One goroutine announces and one receives; Close waits for both. The only lock
// is Beacon.mu, which is not held while packets are sent or delivered.
package beacon
