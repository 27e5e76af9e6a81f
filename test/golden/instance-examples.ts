import { instanceWire } from '../../overlay/index.ts'

const objection = { run: '1x9k2mq0b7h3v5c8', where: 'lab-2 (lab-2:/var/lib/roost)', signature: 'A'.repeat(86) }

export const instanceProtocols = [
  {
    name: 'instance-1-request',
    parse: instanceWire.parseRequest,
    examples: { request: { ...objection, startedAtMs: 1_795_000_000_000 } },
  },
  { name: 'instance-1-reply', parse: instanceWire.parseReply, examples: { objection: { objection }, none: {} } },
]
