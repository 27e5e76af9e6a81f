import { shape, type Crypto, type PeerId, type Plain } from '../../../overlay/index.ts'
import { sha256, statement, type JobId } from '../base/index.ts'
import {
  readDescription,
  volumePathOf,
  volumesOf,
  withoutSecrets,
  type JobDescription,
  type JobFields,
} from '../jobspec/index.ts'
import { commitOf, inputFiles, type Submission } from '../model/index.ts'
import { childDenied, grantBodyOf, requireWithinGrant } from './grant.ts'

const requestedBody = shape.record({
  description: statement,
  inputs: inputFiles,
  key: shape.optional(shape.text(200)),
  fingerprint: shape.optional(sha256),
})

interface Submitter {
  readonly id: JobId
  readonly submission: Submission
  /** The node that sent the request. */
  readonly node: PeerId
  readonly isTrusted: boolean
}

/**
 * Turns a job's request into the body of its child's submission. Every child gets an idempotency key, so that a request
 * that is repeated at the next controller creates no second job.
 */
export function childBodyOf(
  request: { readonly body: Plain; readonly nonce: Uint8Array },
  { id, submission: { controller, description: parent, loans = [] }, node, isTrusted }: Submitter,
  crypto: Pick<Crypto, 'hash'>,
): Plain {
  const { description: raw, inputs, key, fingerprint } = requestedBody(request.body, 'submission')
  const child = readDescription(raw)
  const grant = grantBodyOf(parent, controller)
  // The parser would only miss its grant.
  if (child.children) requireWithinGrant(child, grant)
  requireParentsVolumes(child, parent)
  const { cores, priority, hasNetwork } = grant
  const hexOf = (value: Plain): string =>
    Array.from(crypto.hash(value), (byte) => byte.toString(16).padStart(2, '0')).join('')
  const commit = commitOf(request.body)
  return {
    controller,
    description: {
      ...(priority < 0 && { priority }),
      ...(!hasNetwork && { isolate: true }),
      ...(raw as JobFields),
      // What an untrusted job submits is untrusted too.
      ...(parent.isolate?.network && !child.isolate && { isolate: { network: true } }),
      parent: { job: id, node, ...(cores !== undefined && { cores }), ...(isTrusted && { trusted: true }) },
    },
    inputs,
    key: `${id} ${hexOf(key ?? request.nonce)}`,
    fingerprint: fingerprint ?? hexOf([raw, withoutSecrets(inputs)]),
    ...(commit !== undefined && { commit }),
    loans: loans.filter(({ volume }) => volumesOf(child).includes(volume)),
  }
}

/** A grant covers a whole volume, but the parent's program sees only what the parent mounts or opens. */
function requireParentsVolumes(child: JobDescription, parent: JobDescription): void {
  const { from = [], upload = [], to = '', parameters = {} } = child.stage
  const staged = (urls: readonly string[], isReadOnly: boolean): VolumeUse[] =>
    urls.flatMap((url) => volumePathOf(url) ?? []).map((path) => ({ ...path, isReadOnly }))
  const uses = [
    ...openedBy(child),
    ...staged(
      from.map(({ url }) => url),
      true,
    ),
    ...staged([to, ...upload.map(({ url }) => url)], false),
  ]
  const mayClimb = Object.values(parameters).some((values) => values.some((value) => value.includes('..')))
  for (const { volume, path, isReadOnly } of uses) {
    const isPlain = !path.split('/').includes('..') && !(mayClimb && path.includes('{'))
    const isCovered = openedBy(parent).some(
      (given) =>
        given.volume === volume &&
        (isReadOnly || !given.isReadOnly) &&
        (given.path === '/' || (isPlain && `${path}/`.startsWith(`${given.path}/`))),
    )
    if (!isCovered)
      throw childDenied(
        `${isReadOnly ? 'read' : 'write to'} ${volume}:${path} unless its parent can, through \`mounts\` or \`volumes\``,
      )
  }
}

interface VolumeUse {
  readonly volume: string
  readonly path: string
  readonly isReadOnly?: boolean
}

function openedBy({ mounts = [], volumes = [] }: JobDescription): VolumeUse[] {
  return [...mounts, ...volumes.map((volume) => ({ volume, path: '/' }))]
}
