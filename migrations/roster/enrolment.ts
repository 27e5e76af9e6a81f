/**
 * A node that joined under release 0.1 is not in the roster, so no peer admits it. Over the join protocol, it shows the
 * certificates that the authority issued to it and its user, and a node that has the roster admits both. Release 0.1
 * removed keys only by letting their certificates expire, so an expired one does not count.
 */
import { createCrypto, loadMemberCertificate } from '../../node/keys/index.ts'
import {
  admissionOf,
  applicationOf,
  CertificateChecker,
  firstPageOf,
  mayEnrol,
  readAuthority,
  requireStanding,
  type Vo,
  type VoDependencies,
} from '../../node/vo/index.ts'
import {
  CERTIFICATE_BYTES_MAX,
  joinApplicationFields,
  presentedCertificatesShape,
  RoostError,
  shape,
} from '../../overlay/index.ts'
import type { JoinReply, PeerId, Plain, RosterSigner } from '../../overlay/index.ts'

const requestShape = shape.record({
  ...joinApplicationFields,
  nodeCertificate: shape.bytes(CERTIFICATE_BYTES_MAX),
  memberCertificate: shape.optional(shape.bytes(CERTIFICATE_BYTES_MAX)),
})

export function isEnrolmentRequest(value: unknown): boolean {
  return (value as { readonly type?: unknown } | null | undefined)?.type === 'enrol'
}

/** Returns whether a peer presents a certificate that the authority issued to it, even an expired one. */
export function showsIssuedCertificate(vo: Vo, peer: PeerId, presented: unknown, wallMs: number): boolean {
  try {
    const [certificate = new Uint8Array()] = presentedCertificatesShape(presented, 'admission').certificates
    return !checkerOf(vo, wallMs).checkHolder(certificate, { role: 'node', id: peer }).isSelfSigned
  } catch {
    // Admission checks the same credentials, and reports what is wrong with them.
    return false
  }
}

/** Builds this node's request. A user who has logged in, or is no member, is left out. */
export function enrolmentRequestOf(vo: Vo, { nodeKey, nodeName }: VoDependencies): Plain {
  const { fingerprint, certificates } = vo
  const { member, nodeCertificate } = certificates
  const user = member && vo.user?.member === undefined ? vo.user : undefined
  const applicant = { node: nodeKey.id, nodeKey, nodeName, user, userName: member?.name ?? '' }
  return {
    type: 'enrol',
    ...applicationOf(applicant, { fingerprint }),
    nodeCertificate,
    ...(user && { memberCertificate: loadMemberCertificate(user, fingerprint) }),
  }
}

/**
 * Admits an authenticated peer and its user, unless the roster lists both already. Throws `MESSAGE_MALFORMED`, `DENIED`
 * if this node cannot admit others, the errors of `admissionOf`, and a `CREDENTIAL_` error for a key that may not enrol.
 */
export async function answerEnrolment(
  vo: Vo,
  { nodeKey, wallMs: clock = Date.now }: VoDependencies,
  peer: PeerId,
  value: unknown,
): Promise<Pick<JoinReply, 'roster'>> {
  const request = requestShape(value, 'enrolment request')
  const { user, nodeCertificate, memberCertificate } = request
  const { view } = vo.roster
  const wallMs = clock()
  if (request.fingerprint !== vo.fingerprint)
    throw new RoostError('CREDENTIAL_INVALID', `this certificate is for another grid, not for ${vo.name}`)
  if (!view.founding) throw new RoostError('NOT_ADMITTED', 'this node has no roster yet')
  const checker = checkerOf(vo, wallMs)
  const checkedName = (role: 'node' | 'member', id: PeerId, certificate: Uint8Array): string => {
    const { name, isSelfSigned } = checker.checkHolder(certificate, { role, id })
    if (!isSelfSigned && mayEnrol(view, role, id)) checker.check(certificate, { role, id, wallMs })
    else requireStanding(view, role, id)
    return name
  }
  checkedName('node', peer, nodeCertificate)
  if (user && !memberCertificate) throw new RoostError('CREDENTIAL_INVALID', "the member's certificate is missing")
  if (user && checkedName('member', user.id, memberCertificate!) !== user.name)
    throw new RoostError('CREDENTIAL_INVALID', 'an enrolment cannot change the name of a member')
  const admission = admissionOf(peer, request, { crypto: createCrypto(nodeKey) })
  const isListed = view.nodes.has(peer) && (!user || view.members.has(user.id))
  if (!isListed) vo.roster.append({ type: 'admit', ...admission }, admitterOf(vo), wallMs)
  await vo.rosterFile.save()
  return { roster: firstPageOf(vo.roster, peer) }
}

function checkerOf({ authorityCertificate }: Vo, wallMs: number): CertificateChecker {
  return new CertificateChecker(readAuthority(authorityCertificate, wallMs))
}

/** Prefers the authority's key, so that the admission does not count as the invitation of a member. */
function admitterOf({ authorityKey, user, roster: { view } }: Vo): RosterSigner {
  if (authorityKey) return { id: authorityKey.id, crypto: createCrypto(authorityKey) }
  // An admission in a log that has ended would be invalid, and would leave the node void for good.
  if (user && view.mayInvite(user.id) && !view.hasEnded(user.id)) return user
  throw new RoostError('DENIED', 'this node cannot admit others')
}
