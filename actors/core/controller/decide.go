package controller

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

type outcome = core.Outcome[Event, Effect]

func decide(s *State, now core.Now, cmd Command) outcome {
	switch c := cmd.(type) {
	case RestartCluster:
		return s.restart(c)
	case BeginTerm:
		return s.beginTerm(c)
	case FenceNodes:
		return s.fenceNodes(c)
	case RegisterNode:
		return s.registerNode(c)
	case NoteVolumeMark:
		return s.noteVolumeMark(c)
	case NoteBehind:
		return noteBehind(c)
	case NoteContact:
		return noteContact(c)
	case ReportLogEnds:
		return s.reportLogEnds(c)
	case YieldLeadership:
		return s.yieldLeadership(c)
	case PlanNode:
		return s.planNode(c)
	case StopBroker:
		return s.stopBroker(c)
	case StartBroker:
		return s.startBroker(c)
	case CreateTopic:
		return s.createTopic(c)
	case DeleteTopic:
		return s.deleteTopic(c, now)
	case ConfirmDeletions:
		return s.confirmDeletions(c, now)
	case MoveBack:
		return s.moveBack(c)
	case MoveAside:
		return s.moveAside(c)
	case ChangeISR:
		return s.changeISR(c)
	case RaiseEpoch:
		return s.raiseEpoch(c)
	case RaiseEpochs:
		return s.raiseEpochs(c)
	case CreatePartitions:
		return s.createPartitions(c)
	case AlterTopic:
		return s.settleAfter(s.alterTopic(c))
	case AlterBroker:
		return s.settleAfter(s.alterBroker(c))
	case AcceptLoss:
		return s.acceptLoss(c)
	case ElectPreferred:
		return s.electPreferred(c)
	case EvictFull:
		return s.evictFull(c)
	case ElectUnclean:
		return s.electUnclean(c)
	case UpdateFeatures:
		return s.updateFeatures(c)
	case AlterReassignments:
		return s.settleAfter(s.alterReassignments(c))
	case FinishReassignment:
		return s.finishReassignment(c)
	case AlterQuotas:
		return s.madeLocally(s.alterQuotas(c), c.Role, now, s.confirmedQuotas(c))
	case CreateACLs:
		return s.madeLocally(s.createACLs(c), c.Role, now, s.confirmedACLs(c))
	case DeleteACLs:
		return s.madeLocally(s.deleteACLs(c), c.Role, now, s.confirmedAbsent(c))
	case AlterCredentials:
		return s.madeLocally(s.alterCredentials(c), c.Role, now, nil)
	case MirrorPolicies:
		return s.mirrorPolicies(c)
	case AcknowledgePolicies:
		return s.acknowledgePolicies(c)
	case ExportPolicies:
		return s.exportPolicies(c)
	case SaveCheckpoints:
		return s.saveCheckpoints(c)
	case LoadCheckpoints:
		return s.loadCheckpoints(c)
	case AllocateProducerIDs:
		return s.allocateProducerIDs(c)
	default:
		panic("controller: unknown command")
	}
}

// publish puts facts into an outcome. They leave late: a broker that acts on an epoch, an ISR removal
// or a topic which a crash then unsays would serve in an epoch that is handed out again.
func publish(out outcome, facts ...image.Fact) outcome {
	if publishOnlyDurable {
		out.Late = append(out.Late, Publish{Facts: facts})
	} else {
		out.Early = append(out.Early, Publish{Facts: facts})
	}
	return out
}

func reply(out outcome, e Effect) outcome {
	out.Late = append(out.Late, e)
	return out
}
