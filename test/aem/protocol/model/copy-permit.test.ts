import { expect, test } from 'vitest'
import { extendDelegation, signDelegation } from '../../../../aem/protocol/model/delegation.ts'
import { PERMIT_CONTEXT, permitBody, provesClaim, volumeClaimName } from '../../../../aem/protocol/model/index.ts'
import { createRuntime, generateKey } from '../../../../node/keys/index.ts'

test("only a controller of the owner's submit node can vouch for a copy", () => {
  const node = () => createRuntime(generateKey())
  const [origin, replica, other] = [node(), node(), node()]
  const claim = { owner: 'ada', name: 'web', node: other.self, unitId: 'job.1.0' }
  const grant = { controller: origin.self, name: 'web', volumes: ['state'] }
  const proves = (
    { signer = replica, home = origin, holder = replica, signed = claim, untilMs = Date.now(), isExtended = false },
    shown = signed,
  ): boolean => {
    const first = signDelegation(home.self, [holder.self], home.crypto)
    const mandate = isExtended ? extendDelegation(first, holder.self, [other.self], holder.crypto)! : first
    const signature = signer.crypto.sign(PERMIT_CONTEXT, permitBody(signed, untilMs))
    return provesClaim(
      { grant, mandate, signer: signer.self, untilMs, signature },
      shown,
      (body) => ({ owner: 'ada', body }),
      origin,
    )
  }
  expect(proves({})).toBe(true)
  expect(proves({ signed: { ...claim, name: volumeClaimName('state') } })).toBe(true)
  expect(proves({ signed: { ...claim, name: volumeClaimName('home') } })).toBe(false)
  expect(proves({}, { ...claim, name: volumeClaimName('state') })).toBe(false)
  const forOtherJob = { ...claim, name: volumeClaimName('state'), grantId: 'a'.repeat(24) }
  expect(proves({ signed: forOtherJob })).toBe(false)
  expect(proves({ signer: origin })).toBe(true)
  expect(proves({ signer: other })).toBe(false)
  expect(proves({ signer: other, isExtended: true })).toBe(true)
  expect(proves({ signer: other, home: other, holder: other })).toBe(false)
  expect(proves({ signed: { ...claim, name: 'db' } })).toBe(false)
  expect(proves({ signed: { ...claim, owner: 'bob' } })).toBe(false)
  expect(proves({}, { ...claim, node: replica.self })).toBe(false)
  expect(proves({ untilMs: Date.now() - 3_600_000 })).toBe(false)
})
