// The squarified treemap layout of Bruls, Huizing and van Wijk.

/** @typedef {{x: number, y: number, width: number, height: number}} Rectangle */

/**
 * Divides a rectangle into nearly square parts with areas proportional to the weights.
 * @param {number[]} weights Positive, and preferably in descending order.
 * @param {number} width
 * @param {number} height
 * @returns {Rectangle[]} In the order of the weights.
 */
export function squarify(weights, width, height) {
  const sum = values => values.reduce((a, b) => a + b, 0);
  const scale = width * height / sum(weights);
  const areas = weights.map(weight => weight * scale);
  const rectangles = [];
  let [x, y] = [0, 0];
  while (areas.length) {
    const isColumn = width - x >= height - y;
    const side = Math.max(Number.EPSILON, isColumn ? height - y : width - x);
    const worstRatio = row => {
      const square = (sum(row) / side) ** 2;
      return Math.max(Math.max(...row) / square, square / Math.min(...row));
    };
    const row = [areas.shift()];
    while (areas.length && worstRatio([...row, areas[0]]) <= worstRatio(row)) row.push(areas.shift());
    const thickness = sum(row) / side;
    let offset = 0;
    for (const area of row) {
      const length = area / thickness;
      rectangles.push(isColumn
        ? { x, y: y + offset, width: thickness, height: length }
        : { x: x + offset, y, width: length, height: thickness });
      offset += length;
    }
    if (isColumn) x += thickness;
    else y += thickness;
  }
  return rectangles;
}
