/** Returns whether a request comes from the machine's owner, rather than from a guest, a job or another node. */
export function isOwner({ via }: { readonly via: string }): boolean {
  return via === 'socket' || via === 'loopback' || via === 'process'
}
