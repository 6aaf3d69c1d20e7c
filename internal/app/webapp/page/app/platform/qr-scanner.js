// Reads a QR code with the camera, in browsers that have BarcodeDetector.

const INTERVAL = 150; // milliseconds between looks

/** @returns {any} TypeScript has no type for it. */
const detectorClass = () => Reflect.get(globalThis, "BarcodeDetector");

/** @returns {Promise<boolean>} */
export async function canScan() {
  const formats = await detectorClass()?.getSupportedFormats().catch(() => []);
  return Boolean(navigator.mediaDevices && formats?.includes("qr_code"));
}

/**
 * @param {HTMLVideoElement} video Shows what the camera sees.
 * @param {() => boolean} wanted The camera is released as soon as this is false.
 * @returns {Promise<string | undefined>} The text of the first code.
 */
export async function scan(video, wanted) {
  const detector = new (detectorClass())({ formats: ["qr_code"] });
  const stream = await navigator.mediaDevices.getUserMedia({ video: { facingMode: "environment" } }).catch((error) => {
    throw new Error(`The camera is not available (${error.message}). Paste the link instead.`);
  });
  try {
    video.srcObject = stream;
    while (wanted()) {
      const [code] = video.readyState >= video.HAVE_CURRENT_DATA ? await detector.detect(video) : [];
      if (code) return code.rawValue;
      await new Promise((resolve) => setTimeout(resolve, INTERVAL));
    }
  } finally {
    stream.getTracks().forEach((track) => track.stop());
    video.srcObject = null;
  }
}
