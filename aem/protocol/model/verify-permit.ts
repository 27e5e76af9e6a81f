import { CLOCK_TOLERANCE_MS, shape, type Runtime } from '../../../overlay/index.ts'
import { VOLUMES_COUNT_MAX } from '../jobspec/index.ts'
import {
  PERMIT_CONTEXT,
  permitBody,
  SERVE_ACTION,
  volumeClaimName,
  type CopyClaim,
  type CopyPermit,
} from './copy-permit.ts'
import { allows } from './delegation.ts'
import type { CheckStatement } from './submission.ts'

const grantBody = shape.record({
  controller: shape.peerId,
  name: shape.text(64),
  volumes: shape.optional(shape.list(shape.text(64), VOLUMES_COUNT_MAX)),
  grantId: shape.optional(shape.text(64)),
})

/** Returns whether a permit proves a claim now. Throws the errors of `check` if its grant is invalid. */
export function provesClaim(
  { grant, mandate, signer, untilMs, signature }: CopyPermit,
  claim: CopyClaim,
  check: CheckStatement,
  { crypto, wallMs }: Pick<Runtime, 'crypto' | 'wallMs'>,
): boolean {
  const { owner, body } = check(grant, SERVE_ACTION, { fresh: false })
  const { controller: origin, name, volumes = [], grantId } = grantBody(body, 'grant')
  const isGranted =
    claim.name === name || (volumes.map(volumeClaimName).includes(claim.name) && claim.grantId === grantId)
  if (owner !== claim.owner || !isGranted || wallMs > untilMs + CLOCK_TOLERANCE_MS) return false
  const mayLead = signer === origin || (mandate?.home === origin && allows(mandate, signer, crypto))
  return mayLead && crypto.verify(signer, PERMIT_CONTEXT, permitBody(claim, untilMs), signature)
}
