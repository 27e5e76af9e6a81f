import { compareReply, offerBody, readReply, upgradeRequest } from '../../node/upgrade/messages.ts'

const sha256 = 'ab'.repeat(32)
/** The stream carries a statement as opaque bytes. `statement-1` records their format, and `upgrade-1-offer` its body. */
const offer = Uint8Array.of(0xa1, 0x61, 0x61, 0x01)
const packages = [{ platform: 'linux-amd64', format: 'tar.gz', sha256, bytes: 48_000_000 }]

export const upgradeProtocols = [
  {
    name: 'upgrade-1-request',
    parse: (value: unknown) => upgradeRequest(value, 'request'),
    examples: { compare: { type: 'compare', offer }, read: { type: 'read', sha256, offset: 262_144 } },
  },
  {
    name: 'upgrade-1-compare-reply',
    parse: (value: unknown) => compareReply(value, 'reply'),
    examples: {
      offer: { offer, hasPackages: true, isFetching: false },
      none: { hasPackages: false, isFetching: false },
    },
  },
  {
    name: 'upgrade-1-read-reply',
    parse: (value: unknown) => readReply(value, 'reply'),
    examples: { part: { part: Uint8Array.of(0x1f, 0x8b, 0x08) } },
  },
  {
    name: 'upgrade-1-offer',
    parse: (value: unknown) => offerBody(value, 'offer'),
    examples: {
      build: { build: { version: '0.5.0', commit: '8c1f04a9d2', protocolVersion: 9, packages } },
      withdrawal: {},
    },
  },
]
