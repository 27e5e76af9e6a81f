import type { ActOf, Roster, RosterSigner } from '../../overlay/index.ts'
import { createCrypto, type Key } from '../keys/index.ts'
import { CredentialFiles } from './credential-files.ts'
import { systemUserName } from './names.ts'
import { signerOf, type Vo, type VoDependencies } from './vo.ts'

interface Founding {
  readonly authorityKey: Key
  /** The name of the first admin. Default: the name in their certificate, or their login name. */
  readonly name?: string | undefined
  readonly terms: Pick<ActOf<'found'>, 'isInvitingRestricted' | 'unlistedUntilMs'>
  /** Adds statements that the roster must never be without. */
  readonly extend?: (draft: Roster, founder: RosterSigner) => void
}

/** Starts the roster with this node, and with its user as the admin. It is saved in one atomic write. */
export async function foundRoster(
  vo: Vo,
  { data, nodeKey, nodeName, wallMs = Date.now }: VoDependencies,
  { authorityKey, name = vo.certificates.member?.name ?? systemUserName(), terms, extend }: Founding,
): Promise<void> {
  const recovery = (await new CredentialFiles(data).createRecoveryKey()).id
  const founder = signerOf({ nodeKey, user: vo.user })
  const draft = vo.roster.copy()
  draft.append(
    { type: 'found', member: founder.id, name, node: nodeKey.id, ...(nodeName && { nodeName }), recovery, ...terms },
    { id: authorityKey.id, crypto: createCrypto(authorityKey) },
    wallMs(),
  )
  extend?.(draft, founder)
  vo.roster.merge(draft.entries.map(({ statement }) => statement))
  await vo.rosterFile.save()
}
