package metadata

import (
	"errors"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestEveryCommandIsDeclared(t *testing.T) {
	for i := range commandBody.Fields().Len() {
		field := commandBody.Fields().Get(i)
		command := &proto.Command{}
		command.ProtoReflect().Mutable(field)
		switch kind := kindOf(command); {
		case kind.field != field:
			t.Errorf("%s is not declared: give it a message of its own, and call declareCommand beside its code", field.Name())
		case kind.level > NewestLevel:
			t.Errorf("%s has level %d, which no cluster reaches", field.Name(), kind.level)
		case (kind.action == proto.ChangeAction_CHANGE_ACTION_UNSPECIFIED) != (kind.subject == nil):
			t.Errorf("%s must have both an action and a subject, or neither", field.Name())
		}
	}
}

func TestUndeclaredCommandIsNotRun(t *testing.T) {
	if err := new(commandTx).run(&proto.Command{}); !errors.Is(err, ErrUnknownCommand) {
		t.Errorf("a command without a body: %v", err)
	}
}

func TestDispatchAllocatesNothing(t *testing.T) {
	c := &commandTx{level: NewestLevel}
	noEffect := &proto.Command{Body: &proto.Command_RaiseLevel{RaiseLevel: &proto.RaiseLevel{Level: NewestLevel}}}
	var err error
	allocations := testing.AllocsPerRun(100, func() { err = c.run(noEffect) })
	if err != nil || allocations != 0 {
		t.Errorf("%v allocations, error %v", allocations, err)
	}
}

func TestSubmitRefusesWhatIsNoCommand(t *testing.T) {
	s, log := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, NewestLevel)
	before := log.last
	if err := s.submit(t.Context(), &proto.Mirror{Name: "west"}); !errors.Is(err, ErrUnknownCommand) || log.last != before {
		t.Errorf("a record instead of a command: %v; the log grew by %d", err, log.last-before)
	}
	if err := s.PutMirror(t.Context(), nil); !errors.Is(err, ErrInvalid) {
		t.Errorf("a nil body: %v", err)
	}
}
