import { expect, test } from 'vitest'
import { signStatement } from '../../../node/keys/index.ts'
import { DAY_MS, grid } from './grid.ts'

test.each(['before', 'after'])(
  'a handover %s the revocation keeps only its jobs and their volumes usable',
  async (order) => {
    const { vo, clock, joined } = await grid()
    const [{ user: former }, { user: heir }] = [(await joined('Bea')).at, (await joined('Cy')).at]
    const sign = (action: string) => signStatement(former, vo.fingerprint, { action, body: {} }, clock)
    const [submission, cancellation] = [await sign('job.submit'), await sign('job.cancel')]
    const check = (job: string, fresh = false): string => vo.trust.check(submission, 'job.submit', { fresh, job }).id
    const use = (id: string): void => vo.requireAccess(former.id, { type: 'Volume', id })
    const untilMs = clock.wallMs + DAY_MS

    if (order === 'after') await vo.admin.revoke([former.id])
    await vo.admin.handOver({ member: former.id, heir: heir.id, jobs: ['listed'], volumes: ['input'], untilMs })
    if (order === 'before') await vo.admin.revoke([former.id])

    expect(check('listed')).toBe(former.id)
    expect(() => check('listed', true)).toThrow('revoked')
    expect(() => check('backdated')).toThrow('revoked')
    expect(() => vo.trust.check(cancellation, 'job.cancel', { fresh: false, job: 'listed' })).toThrow('revoked')
    use('input')
    expect(() => use('other')).toThrow('revoked')
    clock.wallMs = untilMs
    expect(() => use('input')).toThrow('revoked')
    await vo.admin.revoke([heir.id])
    expect(() => check('listed')).toThrow('revoked')
  },
)
