// Code generated from rules.go by go generate ./testkit/rules. DO NOT EDIT.

//go:build mutants

package front

import "lockstep/actors/core/rules"

var passAcksAll = rules.Kept("R1 passAcksAll")
var answerBeforeClientGivesUp = rules.Kept("R10 answerBeforeClientGivesUp")
var listsOfOpenConnections = rules.Kept("R14 listsOfOpenConnections")
var streamsNeedFloors = rules.Kept("R14 streamsNeedFloors")
var denyUnregistered = rules.Kept("C1 denyUnregistered")
var mirrorsAloneReadAboveHW = rules.Kept("C1 mirrorsAloneReadAboveHW")
var reportersActForTheCluster = rules.Kept("C1 reportersActForTheCluster")
var tellPropagatingApart = rules.Kept("C1 tellPropagatingApart")
var plainOneAtATime = rules.Kept("C3 plainOneAtATime")
var confirmOnlyUnchanged = rules.Kept("C4 confirmOnlyUnchanged")
var otherDataIsRefused = rules.Kept("C5 otherDataIsRefused")
var replacedRegistrationEnds = rules.Kept("C5 replacedRegistrationEnds")
var forwardedKeepsAuthorizer = rules.Kept("F47 forwardedKeepsAuthorizer")
var streamsReauthorize = rules.Kept("F47 streamsReauthorize")
var deposedLeaderRefuses = rules.Kept("I14 deposedLeaderRefuses")
var waitForShown = rules.Kept("I14 waitForShown")
var abortCoversFirstBatch = rules.Kept("I66 abortCoversFirstBatch")
var deposedLeaderEndsNoEpoch = rules.Kept("N6 deposedLeaderEndsNoEpoch")
var respondWithinTerm = rules.Kept("N7 respondWithinTerm")
var movedMembersJoinAgain = rules.Kept("V16 movedMembersJoinAgain")
