package helper

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// pause holds new connections to these addresses back, and to no others. The first call removes what an earlier helper has left.
func (h *helper) pause(addresses []netip.Addr) {
	if h.pauseKnown && slices.Equal(addresses, h.paused) {
		return
	}
	err := dropNewConnections(addresses)
	if err != nil && !h.pauseFailed {
		h.log.Warn().Err(err).Msg("nftables can't be used, so addresses can't be handed over gently: check that the kernel has nf_tables")
	}
	h.pauseKnown, h.pauseFailed = err == nil, err != nil
	if err == nil {
		h.paused = addresses
	}
}

// dropNewConnections replaces the helper's table in one step. Without addresses there is no table.
func dropNewConnections(addresses []netip.Addr) error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	table := &nftables.Table{Family: nftables.TableFamilyINet, Name: "atoll-address"}
	conn.AddTable(table) // Deleting a missing table would fail.
	conn.DelTable(table)
	if len(addresses) > 0 {
		conn.AddTable(table)
		chain := conn.AddChain(&nftables.Chain{
			Table: table, Name: "handover", Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter,
		})
		for _, address := range addresses {
			conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: dropSYN(address)})
		}
	}
	return conn.Flush()
}

// dropSYN returns the rule "daddr ADDRESS tcp flags & (syn | ack) == syn drop".
func dropSYN(address netip.Addr) []expr.Any {
	const flagsOffset, syn, ack = 13, 0x02, 0x10
	family, destinationOffset := byte(unix.NFPROTO_IPV4), uint32(16)
	if address.Is6() {
		family, destinationOffset = unix.NFPROTO_IPV6, 24
	}
	equals := func(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: data} }
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1},
		equals(family),
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: destinationOffset, Len: uint32(address.BitLen() / 8), DestRegister: 1},
		equals(address.AsSlice()...),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		equals(unix.IPPROTO_TCP),
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: flagsOffset, Len: 1, DestRegister: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 1, Mask: []byte{syn | ack}, Xor: []byte{0}},
		equals(syn),
		&expr.Verdict{Kind: expr.VerdictDrop},
	}
}
