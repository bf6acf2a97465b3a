//! `ModelMap`, and the implications between models.

mod survey;
