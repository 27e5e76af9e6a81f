import type { PeerId } from '../env/index.ts'
import { asRoostError, RoostError, type ErrorRecord } from '../error/index.ts'
import type { EntryContent, ReplicaReply, ReplicaRequest } from './model/index.ts'
import type { ChangeEnd, Replica, Taken } from './raft/index.ts'

type Reply = (reply: ReplicaReply) => void

/** Answers a client's request, once there is an answer. What a client may not do, or nobody can, is `failed`. */
export function answerRequest(
  replica: Replica,
  from: PeerId,
  request: ReplicaRequest,
  mayManage: boolean,
  reply: Reply,
): void {
  const { leadership } = replica
  if (leadership === undefined) return reply(notLeader(replica))
  const taken = ((): Taken => {
    switch (request.type) {
      case 'open':
        return propose(replica, { type: 'open', peer: from }, reply)
      case 'command':
        return command(replica, from, request, reply)
      case 'read':
        return leadership.whenCurrent(() =>
          reply(leadership.isOver ? notLeader(replica) : replica.core.machine.read(request.query, from)),
        )
      case 'change':
        // A leader that has removed itself asks the next one whether that was done.
        if (!mayManage && !(request.action === 'remove' && request.peer === from)) return refuse(reply)
        return leadership.change(request, (end) => reply(replyToChange(replica, end)))
      case 'hand-over':
        if (!mayManage) return refuse(reply)
        return leadership.handOver(request.to, (isDone) => reply(isDone ? DONE : { type: 'busy' }))
    }
  })()
  if (taken === 'busy') reply({ type: 'busy' })
  else if (taken === 'not-leader') reply(notLeader(replica))
}

const DONE = { type: 'done', result: null } as const

function command(
  replica: Replica,
  peer: PeerId,
  { session, sequence, settled, command: given }: ReplicaRequest & { readonly type: 'command' },
  reply: Reply,
): Taken {
  const { machine, log } = replica.core
  // What leaders before this one have committed is in the state once an entry of its own term is.
  if (machine.isAdmitting && log.termAt(machine.appliedIndex) !== replica.core.term) return 'busy'
  try {
    const content = { type: 'command', peer, session, sequence, settled, command: machine.checkCommand(given) } as const
    machine.admit(content)
    return propose(replica, content, reply)
  } catch (thrown) {
    reply({ type: 'failed', error: recordOf(thrown) })
    return 'taken'
  }
}

function propose(replica: Replica, content: EntryContent & { readonly type: 'command' | 'open' }, reply: Reply): Taken {
  return replica.leadership!.propose(content, (outcome) => reply(outcome ?? notLeader(replica)))
}

function replyToChange(replica: Replica, end: ChangeEnd): ReplicaReply {
  if (end === 'done') return DONE
  if (end === 'abandoned') return notLeader(replica)
  const error = new RoostError('CONFLICT', 'the group is full, or would have too few voters')
  return { type: 'failed', error: recordOf(error) }
}

function notLeader(replica: Replica): ReplicaReply {
  const { leader, log, self } = replica.core
  const members = log.configuration.voters.map(({ peer }) => peer)
  return leader === undefined || leader === self
    ? { type: 'not-leader', members }
    : { type: 'not-leader', leader, members }
}

function refuse(reply: Reply): Taken {
  const error = new RoostError('DENIED', 'this node may not change the group', { hint: 'ask a member of the group' })
  reply({ type: 'failed', error: recordOf(error) })
  return 'taken'
}

function recordOf(thrown: unknown): ErrorRecord {
  const { code, message, hint, certain } = asRoostError(thrown)
  return { code, message, hint, certain }
}
