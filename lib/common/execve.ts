import { readSystemFile } from './system-file.ts'

/**
 * Reports whether a process is inside execve(2), where it closes files while it holds a lock that most of its files in
 * /proc need. Newer kernels close them before they take it, and then the answer is no. The size of a program's
 * text is 0 until it has been loaded, and `statm` needs no lock.
 */
export function isInExecve(pid: number | string): boolean {
  // Some sandboxes' kernels report no text size at all.
  return hasNoText(pid) && !hasNoText('self')
}

function hasNoText(pid: number | string): boolean {
  return /^[1-9]\d* \d+ \d+ 0 /.test(readSystemFile(`/proc/${pid}/statm`))
}
