package metadata

import (
	"cmp"
	"fmt"

	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/proto"
)

// commandKind is what the rest of the package knows about one kind of command. All fields are optional.
type commandKind struct {
	// level is the level that brought the command and its action. Commands of the first release have none.
	level uint32
	// contentLevel returns the level that a command's values require. Those of its fields are in fieldLevels.
	contentLevel func(*proto.Command) uint32
	// precheck is what Store.Precheck can refuse without the state.
	precheck func(*proto.Command) error

	// action and subject put a command that has succeeded on the trail. record does that for one that needs more than these.
	action  proto.ChangeAction
	subject func(*proto.Command) string
	record  func(*commandTx) error
	// writes or removes names the kind of rule, by its bucket or key, of which the subject is one. A failback reads that off the trail.
	writes, removes string
	// details says for the trail what a command changes. It compares with the proposer's state: if that is not what the command
	// expects, the command is refused, and its details with it.
	details func(*Store, *proto.Command) ([]string, error)

	// changesImages marks the commands that a frozen cluster refuses.
	changesImages bool
	// addsContent marks pushes and imports. Full disks must not stop the others, which let people log in, pull, delete, and add nodes.
	addsContent bool
	// obeysQuotas marks pushes and restores of tags. Other commands make counters grow only while they are first filled.
	obeysQuotas bool
	// deletesManifests has the proposer say whether history keeps them.
	deletesManifests bool
	// deletesInBulk leaves no records pending, since scans would spend their time on skipping them. The state is the same either way.
	deletesInBulk bool
	// invalidatesEdges marks commands after which edges may hold something that they must drop.
	invalidatesEdges bool
	// atStandby marks commands about what each site has for itself. A standby refuses all others.
	atStandby bool
}

// declaredCommand is a kind of command with its field in proto.Command and its code.
type declaredCommand struct {
	commandKind
	field protoreflect.FieldDescriptor
	apply func(*commandTx, pb.Message) error
}

var (
	commandBody = (&proto.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body")
	// declaredCommands has all commands by the type of their body. It does not change after the package is initialized.
	declaredCommands = map[protoreflect.MessageDescriptor]declaredCommand{}
)

// declareCommand declares the command whose body is an M. The file that has apply calls it from init. apply must decide alike on
// every node and in every release, so a rule may change only with the level (apply_level.go).
func declareCommand[M pb.Message](apply func(*commandTx, M) error, kind commandKind) {
	var body M
	message := body.ProtoReflect().Descriptor()
	declared := declaredCommand{
		commandKind: kind,
		apply:       func(c *commandTx, body pb.Message) error { return apply(c, body.(M)) },
	}
	for i := range commandBody.Fields().Len() {
		if field := commandBody.Fields().Get(i); field.Message() == message {
			declared.field = field
		}
	}
	if _, taken := declaredCommands[message]; taken || declared.field == nil {
		panic(fmt.Sprintf("%T is declared twice, or is no body of a proto.Command", body))
	}
	declaredCommands[message] = declared
	fieldLevels[declared.field.FullName()] = kind.level
	if kind.subject != nil {
		fieldLevels[actionName(kind.action)] = kind.level
	}
	if rule := cmp.Or(kind.writes, kind.removes); rule != "" {
		ruleActions[kind.action] = ruleAction{kind: rule, removes: kind.removes != ""}
	}
}

// ruleAction is what a change on the trail does to a kind of rule.
type ruleAction struct {
	kind    string
	removes bool
}

// ruleActions has the changes that write and remove each kind of rule. It does not change after the package is initialized.
var ruleActions = map[proto.ChangeAction]ruleAction{}

// declareRuleActions is for a kind of rule whose commands choose their action themselves.
func declareRuleActions(b bucket, writes, removes proto.ChangeAction) {
	ruleActions[writes] = ruleAction{kind: string(b)}
	ruleActions[removes] = ruleAction{kind: string(b), removes: true}
}

// actionName returns an action's key in fieldLevels; empty if the action is unknown.
func actionName(action proto.ChangeAction) protoreflect.FullName {
	if value := action.Descriptor().Values().ByNumber(action.Number()); value != nil {
		return value.FullName()
	}
	return ""
}

// kindOf returns a command's declaration, or the zero value if it has none.
func kindOf(command *proto.Command) declaredCommand {
	if field := command.ProtoReflect().WhichOneof(commandBody); field != nil {
		return declaredCommands[field.Message()]
	}
	return declaredCommand{}
}

// run hands a command's body to its code.
func (c *commandTx) run(command *proto.Command) error {
	kind := kindOf(command)
	if kind.apply == nil {
		return fmt.Errorf("%w: %T", ErrUnknownCommand, command.GetBody())
	}
	return kind.apply(c, command.ProtoReflect().Get(kind.field).Message().Interface())
}
