// Timers for code that also runs in browsers, which have neither `unref` nor `setImmediate`.

/** Like `setTimeout`, but does not keep a Node.js process alive. */
export function setBackgroundTimeout(run: () => void, delayMs: number): NodeJS.Timeout {
  const timer = setTimeout(run, delayMs)
  timer.unref?.()
  return timer
}

/** Calls `run` at the end of this event loop turn. Returns a function that cancels it. */
export function afterTurn(run: () => void): () => void {
  if (typeof setImmediate === 'function') {
    const immediate = setImmediate(run)
    return () => clearImmediate(immediate)
  }
  // Browsers delay the timers of a hidden tab by up to a minute, but not its messages.
  const { port1, port2 } = new MessageChannel()
  port1.addEventListener('message', () => {
    port1.close()
    run()
  })
  port1.start()
  port2.postMessage(null)
  return () => port1.close()
}
