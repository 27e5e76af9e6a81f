import type { SignedStatement, Trust } from '../../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../../overlay/index.ts'
import { APPLY_ACTION, decodeContent } from '../../profile/index.ts'
import { requireAdmin } from '../../../../lib/common/signing/index.ts'
import type { Fleet } from '../part.ts'
import type { VerifiedVersion } from '../running-parts.ts'
import { validate } from '../validate.ts'
import { headerSchema, type VersionReport } from './operations.ts'

export interface SignedVersion {
  readonly signed: SignedStatement
  readonly content: Uint8Array
}

const header = headerSchema()

/** Reads a version, by default the newest, without verifying it. Throws `PROFILE_NOT_FOUND`. */
export async function fetchVersion(fleet: Fleet, version: number | undefined): Promise<SignedVersion> {
  const stored = await (await fleet.part('rollout')).group.version(version)
  if (stored) return stored
  if (version !== undefined) throw new RoostError('PROFILE_NOT_FOUND', `version ${version} is not stored`)
  throw new RoostError('PROFILE_NOT_FOUND', 'no profiles are stored', { hint: 'run `roost fleet apply DIR`' })
}

/** Checks that an admin signed this content, under the number `wanted` if there is one. Replicas are not trusted. */
export function verifyVersion(trust: Trust, { signed, content }: SignedVersion, wanted?: number): VerifiedVersion {
  const admin = requireAdmin(trust, signed, APPLY_ACTION, 'lasting')
  const body = validate(header, signed.statement.body)
  if (wanted !== undefined && body.version !== wanted)
    throw new RoostError('SIGNATURE_INVALID', `asked for version ${wanted}, but received version ${body.version}`)
  return { ...body, by: admin.id, profiles: decodeContent(content, body.hash) }
}

export function reportVersion(trust: Trust, version: number, signed: SignedStatement): VersionReport {
  const { signer, statement } = signed
  const { data = { hash: '', message: '' } } = header.safeParse(statement.body)
  const report = { ...data, version, by: trust.members?.get(signer)?.name ?? signer, atMs: statement.atMs }
  try {
    requireAdmin(trust, signed, APPLY_ACTION, 'lasting')
    return report
  } catch (error) {
    return { ...report, problem: asRoostError(error).message }
  }
}
