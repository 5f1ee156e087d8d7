// Repeats work while the page is visible.

/**
 * Runs a task now and then repeatedly until the signal is aborted. Runs never overlap.
 * @param {AbortSignal} signal
 * @param {number} interval Milliseconds between the end of a run and the start of the next.
 * @param {() => Promise<number | void> | void} task It may return another delay. Infinity pauses until a refresh.
 * @returns {() => void} Runs the task as soon as possible.
 */
export function poll(signal, interval, task) {
  let timer;
  let isRunning = false;
  let isDue = false;

  async function run() {
    clearTimeout(timer);
    isDue = isRunning || document.hidden;
    if (isDue || signal.aborted) return;
    isRunning = true;
    let delay;
    try {
      delay = await task();
    } finally {
      isRunning = false;
      delay = isDue ? 0 : delay ?? interval;
      if (delay !== Infinity && !signal.aborted) timer = setTimeout(run, delay);
    }
  }

  document.addEventListener('visibilitychange', () => isDue && run(), { signal });
  signal.addEventListener('abort', () => clearTimeout(timer));
  queueMicrotask(run);
  return run;
}

/**
 * Returns a function that creates a signal and aborts the one that it created before. The parent aborts all of them.
 * @type {(parent?: AbortSignal) => () => AbortSignal}
 */
export function latestOnly(parent) {
  let controller;
  return () => {
    controller?.abort();
    controller = new AbortController();
    return parent ? AbortSignal.any([parent, controller.signal]) : controller.signal;
  };
}
