import type { CallWire, Wire } from '../../overlay/env/index.ts'

/** The size limit of a message under `--strict` and `--codec`, enough to list every node of the largest grid. */
const MESSAGE_BYTES_MAX = 2 ** 27

/** Returns a wire for `host.mount`. It does not validate messages, which suits a simulation without attackers. */
export function messageWire<Message>(id: string): Wire<Message> {
  return { id, messageBytesMax: MESSAGE_BYTES_MAX, parse: (value) => value as Message }
}

/** Returns a wire for `host.serve`. It does not validate requests or replies. */
export function callWire<Request, Reply>(id: string): CallWire<Request, Reply> {
  return {
    id,
    messageBytesMax: MESSAGE_BYTES_MAX,
    parseRequest: (value) => value as Request,
    parseReply: (value) => value as Reply,
  }
}
