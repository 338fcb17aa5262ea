package consensus

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"
)

// A connection for Raft's messages begins with three texts, each preceded by its length in one byte: the id of the node
// that the caller wants, the id of the caller's group, and the caller's own id. The node answers greetingYes if the first two
// are its own and the caller has proved who it is. Otherwise it answers with the reason and closes the connection. The caller
// checks the node's identity too. A new node, which does not know its group yet, accepts any group from a caller
// that knows its id.
const (
	greetingYes        = 'y'
	greetingOtherNode  = 'n'
	greetingOtherGroup = 'g'
	greetingImpostor   = 'i'
)

// greetingTimeout bounds the wait for a greeting.
const greetingTimeout = 5 * time.Second

var (
	// errOtherNode means that the address belongs to another node.
	errOtherNode = errors.New("another node answers at this address: the expected one has moved, was replaced or lost its data")
	// errOtherGroup means that the node belongs to another group.
	errOtherGroup = errors.New("the node at this address belongs to another Raft group: one of the two was recovered after a loss of quorum, without the other")
	// errImpostor means that the other node does not accept this node's identity.
	errImpostor = errors.New("the node at this address rejects this node's identity: its certificate belongs to another node, or it was removed from the group")
)

// dialNode connects to a node of this group, and fails if another one listens at its address.
func (s *streams) dialNode(id, address string, timeout time.Duration) (conn net.Conn, err error) {
	conn, err = s.network.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	if err = s.cfg.Holds(conn, id); err != nil {
		err = fmt.Errorf("%w: %w", errOtherNode, err)
	} else {
		err = askFor(conn, []string{id, s.cfg.GroupID(), s.cfg.NodeID}, timeout)
	}
	if err != nil {
		_ = conn.Close() // err says why
		return nil, fmt.Errorf("connect to node %s at %s: %w", id, address, err)
	}
	return conn, nil
}

func askFor(conn net.Conn, texts []string, timeout time.Duration) error {
	var greeting []byte
	for _, text := range texts {
		if len(text) > math.MaxUint8 {
			return fmt.Errorf("id has %d bytes, more than %d", len(text), math.MaxUint8)
		}
		greeting = append(append(greeting, byte(len(text))), text...)
	}
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := conn.Write(greeting); err != nil {
		return err
	}
	var answer [1]byte
	if _, err := io.ReadFull(conn, answer[:]); err != nil {
		return err
	}
	switch answer[0] {
	case greetingYes:
		return conn.SetDeadline(time.Time{})
	case greetingOtherGroup:
		return errOtherGroup
	case greetingImpostor:
		return errImpostor
	default:
		return errOtherNode
	}
}

// greet reads and answers the greeting of an incoming connection. An error ends the connection.
func (s *streams) greet(conn net.Conn) error {
	texts, err := s.readGreeting(conn)
	meant, group, caller := texts[0], texts[1], texts[2]
	own := s.cfg.GroupID()
	switch {
	case err != nil:
		s.cfg.Logger.Debug().Err(err).Stringer("remote", conn.RemoteAddr()).Msg("closed a Raft connection that sent no greeting")
		return io.EOF // the library takes it for a connection that was not used
	case own != "" && group != own:
		s.cfg.Logger.Warn().Str("group", group).Str("own", own).Stringer("remote", conn.RemoteAddr()).
			Msg("refused a node of another Raft group: one of the two groups was recovered after a loss of quorum, or an address is wrong")
		_, _ = conn.Write([]byte{greetingOtherGroup}) // a courtesy
		return io.EOF
	case meant != s.cfg.NodeID:
		s.cfg.Logger.Warn().Str("meant", meant).Stringer("remote", conn.RemoteAddr()).
			Msg("refused a connection meant for another node: this node has replaced it, or an address is wrong")
		_, _ = conn.Write([]byte{greetingOtherNode}) // a courtesy
		return io.EOF
	}
	if err := s.cfg.Holds(conn, caller); err != nil {
		s.cfg.Logger.Warn().Err(err).Str("caller", caller).Stringer("remote", conn.RemoteAddr()).Msg("refused a node that is not who it claims to be")
		_, _ = conn.Write([]byte{greetingImpostor}) // a courtesy
		return io.EOF
	}
	if _, err := conn.Write([]byte{greetingYes}); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

func (s *streams) readGreeting(conn net.Conn) (texts [3]string, err error) {
	if err := conn.SetDeadline(time.Now().Add(greetingTimeout)); err != nil {
		return texts, err
	}
	for i := range texts {
		var length [1]byte
		if _, err := io.ReadFull(conn, length[:]); err != nil {
			return texts, err
		}
		text := make([]byte, length[0])
		if _, err := io.ReadFull(conn, text); err != nil {
			return texts, err
		}
		texts[i] = string(text)
	}
	return texts, nil
}
