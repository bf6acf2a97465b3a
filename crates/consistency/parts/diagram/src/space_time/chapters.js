// Chapters with Previous and Next, and playback of the run.
/* global byId, chapters, data, draw, drawTexts, el, go, isVisible, keys, moments, near, onMove, view */
{
  /** The time for which playback shows an event, one that changes a state, and a chapter, in ms. */
  const QUICK_MS = 160, SLOW_MS = 700, CHAPTER_MS = 1500, CHARACTER_MS = 25;
  const play = byId("play");
  let timer = null, shown = null;

  const current = () => chapters.findLastIndex((chapter) => chapter.place <= view.now);
  const before = () => chapters.findLast((chapter) => chapter.place < view.now);
  const after = () => chapters.find((chapter) => chapter.place > view.now);
  const following = () => moments.find((moment) => moment.place > view.now && isVisible(moment));

  const setTimer = (id) => {
    timer = id;
    play.textContent = id === null ? "▶ Play" : "❚❚ Pause";
    // A screen reader cannot keep up with playback.
    byId("now").setAttribute("aria-live", id === null ? "polite" : "off");
  };
  const pause = () => {
    window.clearTimeout(timer);
    setTimer(null);
  };
  const advance = () => {
    const moment = following(), chapter = after();
    const place = Math.min(moment?.place ?? Infinity, chapter?.place ?? Infinity);
    if (place === Infinity) return pause();
    go(place);
    const delay = place === chapter?.place ? CHAPTER_MS + CHARACTER_MS * chapter.text.length : moment.state ? SLOW_MS : QUICK_MS;
    setTimer(window.setTimeout(advance, delay));
  };
  const toggle = () => {
    if (timer !== null) return pause();
    if (!following()) go(0);
    advance();
  };
  const open = (chapter) => {
    if (!chapter) return;
    // The events that lead to the chapter take most of the width.
    near(moments[chapter.place], 0.75);
    go(chapter.place);
  };

  const tabs = chapters.map((chapter, index) => el("button", { type: "button", title: chapter.title, "aria-label": `Chapter ${index + 1}: ${chapter.title}`, onclick: () => open(chapter) }, String(index + 1)));
  const showChapter = () => {
    byId("previous-chapter").setAttribute("aria-disabled", !before());
    byId("next-chapter").setAttribute("aria-disabled", !after());
    const index = current();
    if (index === shown) return;
    shown = index;
    tabs.forEach((tab, other) => tab.setAttribute("aria-current", other === index ? "step" : "false"));
    byId("chapter-title").textContent = index < 0 ? "Before the first chapter" : `${index + 1}. ${chapters[index].title}`;
    byId("chapter-text").textContent = index < 0 ? "Press Next or Play to continue." : chapters[index].text;
  };

  // Every move ends playback; `advance` resumes it after its own.
  onMove.push(pause);
  play.addEventListener("click", toggle);
  Object.assign(keys, { " ": toggle, "[": () => open(before()), "]": () => open(after()) });
  if (chapters.length > 0) {
    byId("guide").hidden = false;
    byId("stage").append(byId("state"));
    byId("next-chapter").before(play);
    byId("figure").after(byId("tools"), byId("filters"));
    byId("chapters").append(...tabs);
    byId("previous-chapter").addEventListener("click", keys["["]);
    byId("next-chapter").addEventListener("click", keys["]"]);
    byId("guide").addEventListener("keydown", (event) => {
      if (!event.altKey && !event.ctrlKey && !event.metaKey) ({ ArrowLeft: keys["["], ArrowRight: keys["]"] })[event.key]?.();
    });
    onMove.push(showChapter);
    // `run.html#chapter-3` opens at that chapter, and `run.html#81` at that event.
    const hash = window.location.hash, named = chapters[/^#chapter-(\d+)$/.exec(hash)?.[1] - 1];
    if (!moments[parseInt(hash.slice(1), 10) - 1]) open(named ?? (data.opensAt === null ? chapters[0] : { place: data.opensAt }));
    showChapter();
    drawTexts();
    draw();
  }
}
