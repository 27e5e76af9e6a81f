import { hash } from 'node:crypto'
import { encode } from 'cborg'
import type { SignedStatement } from '../../../overlay/contract/index.ts'
import type { Plain } from '../../../overlay/index.ts'
import {
  childGrantsOf,
  inputFiles,
  readDescription,
  SECRETS_INPUT,
  withoutSecrets,
  type JobAgent,
  type JobFields,
  type SealCipher,
  type UnitOrder,
} from '../../protocol/index.ts'
import { decodeSecrets, sealBody, secretsInputs, splitGrants } from '../../secrets/index.ts'
import { formOf, openSent, type SentKeys, type SubmittedForm } from '../http/index.ts'

/**
 * Completes and seals the submission that a unit has sent to its socket. That happens on the unit's node, because the
 * controller may be unable to read the parent, whose volume grants and keys the child needs.
 */
export async function sealChild(
  { statement, files, keys }: SubmittedForm & { readonly keys: SentKeys },
  parent: UnitOrder,
  { agent, sealCipher }: { readonly agent: Pick<JobAgent, 'keys'>; readonly sealCipher: SealCipher },
): Promise<FormData> {
  const request = statement as unknown as SignedStatement
  // A child shares its parent's grants, which end with the whole family.
  const { grantEnds: _unsigned, ...sent } = openSent(request.statement.body, keys, sealCipher)
  const { loans, volumeKeys } = splitGrants(childGrantsOf(readDescription(sent['description']), parent))
  const listed = inputFiles(sent['inputs'], 'submission.inputs')
  const given = listed.find(({ name }) => name === SECRETS_INPUT)
  const own = given ? decodeSecrets(files.get(given.sha256) ?? new Uint8Array()) : { variables: {} }
  const secrets = secretsInputs({ ...own, volumeKeys })
  const staged = withoutSecrets(listed)
  const inputs = [...staged, ...secrets.map(({ name, bytes, sha256 }) => ({ name, bytes: bytes.length, sha256 }))]
  const { body, key } = sealBody({ ...sent, inputs: inputs as unknown as Plain, loans })
  // The controller compares fingerprints to warn of a key that is used for another job.
  const fingerprint = hash('sha256', encode([parent.salt ?? '', sent['fingerprint'] ?? [sent['description'], staged]]))
  const wraps = await agent.keys.share(expectedChildOf(body, parent), key, parent.holders ?? [])
  const others = [...files].filter(([sha256]) => sha256 !== given?.sha256)
  return formOf(
    {
      statement: { ...request, statement: { ...request.statement, body: { ...body, fingerprint } } },
      files: new Map([...others, ...secrets.map(({ sha256, bytes }) => [sha256, bytes] as const)]),
    },
    { wraps },
  )
}

/** Returns a child as its controller will sign it, if it does not trust it. That allows the fewest nodes. */
function expectedChildOf(body: JobFields, { owner, controller, jobId }: UnitOrder): { owner: string; body: Plain } {
  const { children: _shared, ...fields } = body['description'] as JobFields
  return { owner, body: { ...body, controller, description: { ...fields, parent: { job: jobId, node: controller } } } }
}
