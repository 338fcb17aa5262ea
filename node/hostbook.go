package node

import (
	"fmt"
	"net"
	"time"

	"github.com/atollregistry/atoll/node/cluster/hostbook"
	"github.com/atollregistry/atoll/node/datafolder"
)

// openHostBook comes before the first connection to another node.
func (n *Node) openHostBook() {
	saved, _ := (&datafolder.Folder{Path: n.cfg.Home()}).Membership()
	n.hostBook = hostbook.New(n.network, saved.Hosts)
	if n.dial == nil {
		n.dial = n.hostBook.Dialer(&net.Dialer{Timeout: 3 * time.Second, KeepAlive: 15 * time.Second})
	}
}

func (p *parts) resolverProblem() string {
	for _, member := range p.members() {
		if fault := p.hostBook.Fault(member.ClusterAddress, p.peers.Reachable(member.Id)); fault != nil {
			return fmt.Sprintf("this node's DNS resolver fails, so it looks for the other nodes at their last addresses: "+
				"check the name servers in /etc/resolv.conf: %v", fault)
		}
	}
	return ""
}
