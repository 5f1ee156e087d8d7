// Samples this member's counters and charts their rates.
import { call } from '../../core/api.js';
import { decimal, latency } from '../../core/format.js';
import { poll } from '../../core/poll.js';
import { chart } from './chart.js';

const POLL_MS = 1000;
const WINDOW_MS = 60_000;
const FIRST_WINDOW_MS = 10_000;
const GAP_MS = 15_000;

/** Computes the rates between two responses. They are unknown after a gap or a restart of the member. */
function rates(before, after) {
  const delta = field => Number(after[field] ?? 0) - Number(before[field] ?? 0);
  const mean = (seconds, events) => delta(events) > 0 ? Math.max(0, delta(seconds)) / delta(events) : undefined;
  if (delta('time') <= 0 || delta('time') > GAP_MS || delta('requests') < 0 || delta('fsyncs') < 0) return {};
  return {
    requests: delta('requests') / delta('time') * 1000,
    latency: mean('request_seconds', 'requests'),
    fsync: mean('fsync_seconds', 'fsyncs'),
  };
}

/**
 * Samples until the signal is aborted, and returns a function that draws the charts.
 * @type {(signal: AbortSignal, onsample: () => void) => () => HTMLElement[]}
 */
export function trackActivity(signal, onsample) {
  let samples = [];
  let previous;
  poll(signal, POLL_MS, async () => {
    // The view reports failures, so a failed sample only leaves a gap.
    const current = await call('inspection/activity', {}, { signal, needsLeader: false }).catch(() => undefined);
    const time = performance.now();
    samples = samples.filter(sample => sample.time >= time - WINDOW_MS);
    samples.push({ time, ...(previous && current && rates(previous, current)) });
    previous = current;
    if (!signal.aborted) onsample();
  });

  function draw(title, field, format, minimum) {
    const end = samples.at(-1)?.time;
    // The time axis grows with the samples, so that the chart is useful soon after the view opens.
    const span = Math.max(FIRST_WINDOW_MS, samples.length && end - samples[0].time);
    const points = samples.map(sample => ({ x: 1 - (end - sample.time) / span, value: sample[field] }));
    return chart({ title, series: field, seconds: Math.round(span / 1000), points, format, minimum });
  }
  return () => [
    draw('Request rate', 'requests', value => `${decimal(value)}/s`, 1),
    draw('Mean latency', 'latency', latency, 0.0001),
    draw('Mean fsync time', 'fsync', latency, 0.0001),
  ];
}
